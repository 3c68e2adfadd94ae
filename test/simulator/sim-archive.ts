import { createHash } from "node:crypto";
import {
  type Archive,
  BadObjectError,
  CHECKSUM_DIGITS,
  ENCRYPTED,
  type Page,
  type Stored,
} from "../../src/server/archive/archive.ts";
import type { ReplayBudget } from "../../src/server/archive/member/context.ts";
import { type Base, basesOf, type LogObject, logsOf } from "../../src/server/archive/objects.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import type { Lie } from "./archive-lies.ts";
import type { Counter } from "./collections.ts";
import type { Random } from "./random.ts";
import type { Owner, World } from "./world.ts";

const PAGE_NAMES = 50;

export const ARCHIVE_URL = "file:///archive";

/** An archive in memory, without delays or failures. */
export class MemoryArchive implements Archive {
  readonly url = ARCHIVE_URL;
  readonly encrypts = false;
  readonly objects: Map<string, Buffer>;
  lie: Lie | undefined;

  constructor(objects: Iterable<[string, Buffer]> = []) {
    this.objects = new Map(objects);
  }

  async list(folder: string, after: string): Promise<Page> {
    const prefix = folder && `${folder}/`;
    const paths = [...this.objects.keys()].filter((path) => path.startsWith(prefix));
    const names = new Set(paths.map((path) => path.slice(prefix.length).split("/")[0] as string));
    const rest = [...names].filter((name) => name > after).sort();
    const page = { names: rest.slice(0, PAGE_NAMES), isLast: rest.length <= PAGE_NAMES };
    return this.lie?.listed(folder, after, page) ?? page;
  }

  async put(path: string, content: AsyncIterable<Uint8Array>): Promise<Stored> {
    this.objects.set(path, await bytesOf(content));
    return { path, checksum: await this.checksum(path) };
  }

  async checksum(path: string): Promise<string> {
    return checksumOf(await bytesOf(this.get(path)));
  }

  async *get(path: string): AsyncGenerator<Uint8Array> {
    const bytes = this.lie ? this.lie.read(path, this.objects) : this.objects.get(path);
    if (bytes === undefined) throw new BadObjectError(path, "is missing");
    yield bytes;
  }

  async remove(path: string): Promise<void> {
    this.objects.delete(path);
  }
}

const checksumOf = (bytes: Buffer): string =>
  createHash("sha256").update(bytes).digest("hex").slice(0, CHECKSUM_DIGITS);

async function bytesOf(content: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of content) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/** Returns undefined unless the path is that of a base or a log object. */
export async function objectAt(path: string): Promise<(Base | LogObject) | undefined> {
  const alone = new MemoryArchive();
  alone.objects.set(path, Buffer.alloc(0));
  return (
    (await basesOf(alone, timelineAt(path)))[0] ?? (await logsOf(alone, timelineAt(path)).next()).value ?? undefined
  );
}

export const timelineAt = (path: string): string => path.split("/").slice(0, -2).join("/");
export const isObject = (path: string): boolean => /\/(base|log)\//.test(path);

/** Some processes lack the memory for a replay, and compare checksums. The store of a replay has no faults. */
export function drawReplayBudget(random: Random): ReplayBudget {
  const hasMemory = random.split("replay room").chance(0.6);
  return {
    openBackend: () => openMemoryStore({ disk: new MemoryDisk(), directory: "/state", now: () => 0 }),
    freeBytes: async () => 2 ** 30,
    hasMemory: () => hasMemory,
  };
}

export interface ArchiveEvents {
  /** A process has sent all of an object, or has asked for its removal. */
  readonly onPut?: (path: string, bytes: Buffer) => Promise<void> | void;
  readonly onRemove?: (path: string) => void;
}

/** The archive as processes see it. Calls take time, fail, and take effect although they have failed, also much later. */
export class SimArchive {
  readonly stored = new MemoryArchive();
  /** The probability of a fault for each call. */
  faultShare = 0;
  calls = 0;
  /** After this many more calls, the store is away. */
  callsLeft = Infinity;
  /** After this many more puts, the store is so full that not even an empty object fits. */
  putsLeft = Infinity;
  readonly #world: World;
  readonly #random: Random;
  readonly #counts: Counter;
  #awayUntil = 0;

  constructor({ world, random, counts }: { world: World; random: Random; counts: Counter }) {
    this.#world = world;
    this.#random = random.split("archive");
    this.#counts = counts;
  }

  /** Encryption only changes the names. */
  seenBy(owner: Owner, { onPut, onRemove }: ArchiveEvents = {}, encrypts = false): Archive {
    const { stored } = this;
    const call = (effect?: () => unknown) => this.#call(owner, effect);
    return {
      url: stored.url,
      encrypts,
      checksum: (path) => call().then(() => stored.checksum(path)),
      list: (folder, after) => call().then(() => stored.list(folder, after)),
      put: async (name, content) => {
        const path = encrypts && isObject(name) ? name + ENCRYPTED : name;
        const bytes = await bytesOf(content);
        if (this.putsLeft-- <= 0) {
          await call();
          throw new Error("the store is full");
        }
        await onPut?.(path, bytes);
        const kept = stored.lie ? stored.lie.kept(bytes) : bytes;
        await call(() => kept && stored.objects.set(path, kept));
        return { path, checksum: checksumOf(bytes) };
      },
      async *get(path) {
        await call();
        yield* stored.get(path);
      },
      async remove(path) {
        onRemove?.(path);
        await call(() => stored.objects.delete(path));
      },
    };
  }

  async #call(owner: Owner, effect: (() => unknown) | undefined): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    this.calls++;
    let fault = random.chance(this.faultShare) ? random.pick(FAULTS) : undefined;
    if (fault === "outage") this.#awayUntil = world.now + random.logReal(500, 20_000);
    if (world.now < this.#awayUntil && this.faultShare > 0) fault ??= "call failed";
    if (this.callsLeft-- <= 0) fault = "call failed";
    if (fault !== undefined) this.#counts.add(`archive: ${fault}`);
    const delayMs = fault === "slow call" ? random.logReal(200, 5_000) : random.logReal(1, 40);
    // It arrives even if its process has ended meanwhile.
    const arrive = (ms: number) => effect && world.schedule(undefined, ms, "archive", effect);
    if (fault === undefined || fault === "slow call" || fault === "answer lost") arrive(delayMs / 2);
    if (fault === "late arrival") arrive(random.logReal(100, 15_000));
    await world.delay(owner, delayMs, "archive");
    if (fault !== undefined && fault !== "slow call") throw new Error(`the archive has a fault: ${fault}`);
  }
}

const FAULTS = ["call failed", "answer lost", "late arrival", "slow call", "outage"] as const;
