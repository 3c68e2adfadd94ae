/** The content of a log object. README.md describes the format. */
// This entry has its own state. A program that embeds a member may add extensions to "msgpackr", which would change the format.
import { Packr } from "msgpackr/index-no-eval";
import { encode } from "../../../proto/codec.ts";
import { InternalRaftRequest } from "../../../proto/generated/etcdserverpb.ts";
import type { Entry, EntryType } from "../../../raft/types.ts";
import { ChunkReader } from "../../../storage/chunk-reader.ts";
import { crc32c } from "../../../storage/crc32c.ts";
import { digestOf } from "../../../storage/wal/wal-digest.ts";
import { isKeyValueEntry, requestUnlessOnKeys } from "../state/entry.ts";
import { BadObjectError } from "./archive.ts";
import type { Mark } from "./marks.ts";
import type { LogObject } from "./objects.ts";

const FORMAT = 1;
const HEAD_BYTES = 8;
/** Above the largest request. */
const MAX_FRAME_BYTES = 300 << 20;

export interface Header {
  readonly history: string;
  readonly first: number;
  /** The digest of the log before `first`, which chains the object to all earlier ones. Missing or 0 if it is unknown. */
  readonly previous?: number | undefined;
  /** The last one ends with the object. */
  readonly marks: readonly Mark[];
}

let ownPackr: Packr | undefined;
/** A member without an archive never loads the package. See scripts/build/rare-packages.mjs. */
const packr = (): Packr => (ownPackr ??= new Packr({ useRecords: false }));

/** The token of a login would let each reader of the archive use the running cluster. The state does not depend on it. */
function withoutToken(entry: Entry): Entry {
  const request = isKeyValueEntry(entry) ? undefined : requestUnlessOnKeys(entry);
  if (request?.authenticate === undefined) return entry;
  const authenticate = { ...request.authenticate, password: "", simpleToken: "" };
  return { ...entry, data: encode(InternalRaftRequest, { ...request, authenticate }) };
}

/** The digest of a log whose last entry with data is this one, or 0. Its request id makes it stand for all entries before it. */
export const digestAt = (command: Entry): number => digestOf(withoutToken(command)) ?? 0;

export const areOtherLogs = (a = 0, b = 0): boolean => a !== 0 && b !== 0 && a !== b;

function* frameOf(value: unknown): Generator<Uint8Array> {
  const body = packr().pack(value);
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32LE(body.length);
  head.writeUInt32LE(crc32c(body), 4);
  yield head;
  yield body;
}

export async function* writeLog(header: Header, blocks: AsyncIterable<readonly Entry[]>): AsyncGenerator<Uint8Array> {
  yield* frameOf({ format: FORMAT, ...header });
  for await (const entries of blocks) {
    const fields: unknown[] = [];
    for (const entry of entries) fields.push(entry.term, entry.type, withoutToken(entry).data);
    yield* frameOf(fields);
  }
}

/** Reads a log object. All methods reject with BadObjectError if it is damaged, or is not what its name says. */
export class LogReader {
  readonly #object: LogObject;
  readonly #content: AsyncIterator<Uint8Array>;
  readonly #input: ChunkReader;

  constructor(object: LogObject, content: AsyncIterable<Uint8Array>) {
    this.#object = object;
    this.#content = content[Symbol.asyncIterator]();
    this.#input = new ChunkReader({ [Symbol.asyncIterator]: () => this.#content });
  }

  get path(): string {
    return this.#object.path;
  }

  /** Must be called first. */
  async header(): Promise<Header> {
    const { path, first, index } = this.#object;
    const header = ((await this.#frame()) ?? {}) as Partial<Header> & { readonly format?: number };
    if (Number(header.format) > FORMAT) {
      throw new Error(`${path} has format ${header.format}, and this program knows ${FORMAT}: use a newer version`);
    }
    const { marks } = header;
    const isOwn = path.startsWith(`${header.history}/`) && header.first === first;
    if (isOwn && Array.isArray(marks) && marks.every(isMark) && marks.at(-1)?.index === index) return header as Header;
    throw this.#damage("its content belongs to another name");
  }

  async *blocks(): AsyncGenerator<readonly Entry[], void, undefined> {
    for (let index = this.#object.first; index <= this.#object.index; ) {
      const fields = await this.#frame();
      if (!Array.isArray(fields)) throw this.#damage(`entry ${index} is invalid`);
      const entries: Entry[] = [];
      for (let at = 0; at < fields.length; at += 3, index++) {
        const [term, type, data]: unknown[] = [fields[at], fields[at + 1], fields[at + 2]];
        const isEntry = typeof term === "number" && typeof type === "number" && data instanceof Uint8Array;
        if (!isEntry || index > this.#object.index) throw this.#damage(`entry ${index} is invalid`);
        entries.push({ index, term, type: type as EntryType, data });
      }
      yield entries;
    }
  }

  async close(): Promise<void> {
    await this.#content.return?.();
  }

  async #frame(): Promise<unknown> {
    const head = await this.#read(HEAD_BYTES);
    if (head.readUInt32LE() > MAX_FRAME_BYTES) throw this.#damage("a frame has a wrong length");
    const body = await this.#read(head.readUInt32LE());
    if (body.length === 0 || crc32c(body) !== head.readUInt32LE(4)) throw this.#damage("a frame has a wrong checksum");
    try {
      return packr().unpack(body);
    } catch (error) {
      throw this.#damage(String(error));
    }
  }

  async #read(length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafeSlow(length);
    if ((await this.#input.read(bytes)) < length) throw this.#damage("it is incomplete");
    return bytes;
  }

  #damage(what: string): BadObjectError {
    return new BadObjectError(this.#object.path, `is damaged: ${what}`);
  }
}

function isMark(value: unknown): value is Mark {
  const { after, index, revision, earliest, latest, hash } = (value ?? {}) as Record<string, unknown>;
  return [after, index, revision, earliest, latest, hash ?? 0].every(Number.isSafeInteger);
}
