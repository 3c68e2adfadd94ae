/** Reads a segment without its record in the table, and continues after damage. */
import type { Disk, ReadableFile } from "../../disk/disk.ts";
import { isUnreadable, readIfReadable } from "../../disk/unreadable.ts";
import { Window } from "../../wal/wal-segment.ts";
import { blockBytesAt, checksumOf, directoryAt, directoryBytesOf, HEADER_BYTES, isIntact } from "../block.ts";
import { SCAN_BYTES } from "../block-scan.ts";
import { entryBytesFor, IndexFile } from "../index-file.ts";
import { asideNameOf, type KeyedBlock, keyedBlocks, keyNameOf } from "../key-file.ts";

const PAGE_BYTES = 4_096;
/** Limits the checksums that a search through garbage computes. A block of 4 KiB has a much smaller directory. */
const MAX_DIRECTORY_BYTES = 128 << 10;

interface Extent {
  readonly offset: number;
  readonly end: number;
}

export interface KnownBlock extends Extent {
  readonly kind: "block";
  readonly checksum: number;
  readonly directory: Buffer;
  /** Undefined if the block is damaged. */
  readonly bytes: Buffer | undefined;
  /** The rows of a damaged block without their values, if a key file has them. */
  readonly stubs?: readonly Buffer[] | undefined;
}

type IntactBlock = KnownBlock & { readonly bytes: Buffer };

/** A gap is damage that no other file describes, so it may have had any number of rows. */
export type Piece = KnownBlock | (Extent & { readonly kind: "gap" });

/** Yields consecutive pieces from the start of the file, as far as it or its index file goes. The file may be missing. */
export async function* piecesOf(disk: Disk, path: string): AsyncGenerator<Piece, void, undefined> {
  const file = await disk.open(path).catch(unlessUnreadable);
  const outlines = new Outlines(disk, path);
  try {
    const window = await windowOn(file);
    for (let offset = 0; ; ) {
      const block = (await intactAt(window, offset)) ?? (await outlines.at(offset));
      if (block === undefined && offset >= window.size) return;
      const piece: Piece = block ?? { kind: "gap", offset, end: await nextIntact(window, offset + 1) };
      outlines.pass(piece);
      yield piece;
      offset = piece.end;
    }
  } finally {
    await outlines.close().finally(() => file?.close());
  }
}

/** Yields the blocks from this offset up to the first damage. It does not search on, because a value may look like a block. */
export async function* intactBlocks(
  disk: Disk,
  path: string,
  from: number,
): AsyncGenerator<IntactBlock, void, undefined> {
  const file = await disk.open(path).catch(unlessUnreadable);
  try {
    const window = await windowOn(file);
    for (let block = await intactAt(window, from); block !== undefined; block = await intactAt(window, block.end))
      yield block;
  } finally {
    await file?.close();
  }
}

async function windowOn(file: ReadableFile | undefined): Promise<Window> {
  const reads = { read: (into: Uint8Array, position: number) => readOrZero(file, into, position) };
  return new Window(reads, (await file?.size()) ?? 0, { chunkBytes: SCAN_BYTES, keep: true });
}

async function intactAt(window: Window, offset: number): Promise<IntactBlock | undefined> {
  if (offset + HEADER_BYTES > window.size) return undefined;
  await window.load(offset, HEADER_BYTES);
  if (!mayBeHeader(window, offset)) return undefined;
  const end = offset + blockBytesAt(window.bytes, offset - window.start);
  await window.load(offset, end - offset);
  const bytes = window.bytes.subarray(offset - window.start, end - window.start);
  if (!isIntact(bytes)) return undefined;
  return {
    kind: "block",
    offset,
    end,
    checksum: checksumOf(bytes),
    directory: bytes.subarray(directoryAt(bytes)),
    bytes,
  };
}

function mayBeHeader({ bytes, start, size }: Window, offset: number): boolean {
  const directoryBytes = directoryBytesOf(bytes, offset - start);
  return (
    directoryBytes > 0 && directoryBytes <= MAX_DIRECTORY_BYTES && offset + blockBytesAt(bytes, offset - start) <= size
  );
}

/** Returns the offset of the next intact block, or the size of the file. */
async function nextIntact(window: Window, from: number): Promise<number> {
  for (let at = from; at + HEADER_BYTES <= window.size; at++) {
    if (at < window.start || at + HEADER_BYTES > window.start + window.length) await window.load(at, HEADER_BYTES);
    if (mayBeHeader(window, at) && (await intactAt(window, at)) !== undefined) return at;
  }
  return window.size;
}

/** Describes damaged blocks with the index file and the key file. The blocks must be visited in their order. */
class Outlines {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #indexFile: IndexFile;
  /** The offset of the next entry in the index file. Unknown after a gap. */
  #entryOffset: number | undefined = 0;
  #keyed: AsyncGenerator<KeyedBlock, undefined, undefined> | undefined;
  #nextKeyed: KeyedBlock | undefined;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.#path = path;
    this.#indexFile = new IndexFile(disk, path);
  }

  async at(offset: number): Promise<KnownBlock | undefined> {
    const entryOffset = this.#entryOffset;
    const indexed =
      entryOffset === undefined ? undefined : await this.#indexFile.read(entryOffset).catch(unlessUnreadable);
    const keyed = await this.#keyedAt(offset);
    const outline = indexed ?? keyed?.outline;
    if (outline === undefined) return undefined;
    // A key file may describe blocks that a crash has undone.
    const stubs = keyed?.outline.equals(outline) ? keyed.stubs : undefined;
    const [end, directory] = [offset + blockBytesAt(outline, 0), outline.subarray(HEADER_BYTES)];
    return { kind: "block", offset, end, checksum: checksumOf(outline), directory, bytes: undefined, stubs };
  }

  pass(piece: Piece): void {
    if (piece.kind === "gap") this.#entryOffset = undefined;
    else if (this.#entryOffset !== undefined) this.#entryOffset += entryBytesFor(piece.directory.length);
  }

  async #keyedAt(offset: number): Promise<KeyedBlock | undefined> {
    if (this.#keyed === undefined) {
      const aside = await this.#disk.open(asideNameOf(this.#path)).catch(unlessUnreadable);
      await aside?.close();
      this.#keyed = keyedBlocks(this.#disk, aside === undefined ? keyNameOf(this.#path) : asideNameOf(this.#path));
      this.#nextKeyed = (await this.#keyed.next()).value;
    }
    while (this.#nextKeyed !== undefined && this.#nextKeyed.offset < offset) {
      this.#nextKeyed = (await this.#keyed.next()).value;
    }
    return this.#nextKeyed?.offset === offset ? this.#nextKeyed : undefined;
  }

  async close(): Promise<void> {
    await this.#keyed?.return(undefined);
  }
}

/** Pages that the disk cannot read become zeros, which fail the checksum of their block. */
async function readOrZero(file: ReadableFile | undefined, into: Uint8Array, position: number): Promise<number> {
  if (file === undefined || (await readIfReadable(file, into, position)) === into.length) return into.length;
  for (let at = 0; at < into.length; ) {
    const page = into.subarray(at, at + PAGE_BYTES - ((position + at) % PAGE_BYTES));
    page.fill(0, (await readIfReadable(file, page, position + at)) ?? 0);
    at += page.length;
  }
  return into.length;
}

export function unlessUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
  return undefined;
}
