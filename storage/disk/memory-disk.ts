import { posix } from "node:path";
import { assert } from "../../raft/assert.ts";
import type { Disk, DiskFile } from "./disk.ts";

export const SECTOR_BYTES = 512;
/** The number of bytes after a synced write that may be overwritten with zeros, as on a real disk. */
const ZEROS = Buffer.alloc(4096);

export interface DiskOperation {
  readonly kind: keyof Disk | Exclude<keyof DiskFile, "readNow">;
  readonly path: string;
  /** The number of this operation on this disk, from 1 on. */
  readonly count: number;
}

interface FileNode {
  readonly kind: "file";
  /** The content that reads return. */
  content: Buffer;
  /** The durable content. */
  durable: Buffer;
  /** The numbers of the sectors whose reads fail. */
  unreadable?: readonly number[] | undefined;
  /** The writes since the last sync, in order. */
  unsynced: { readonly at: number; readonly bytes: Buffer }[];
}

interface DirectoryNode {
  readonly kind: "directory";
  readonly names: Map<string, DiskNode>;
  /** The durable names. */
  durable: Map<string, DiskNode>;
  /** The changes of names since the last sync, in order. Each is atomic. */
  unsynced: { readonly removed: string | undefined; readonly set: readonly [string, DiskNode] | undefined }[];
}

type DiskNode = FileNode | DirectoryNode;

/**
 * A disk in memory that distinguishes durable from other data.
 *
 * `before` is called before each operation. If it throws, the operation rejects with the same error and has no effect.
 * If it returns a promise, the operation waits for it. `crash` returns the disk as it would be after a power failure.
 */
export class MemoryDisk implements Disk {
  before: (operation: DiskOperation) => void | Promise<void> = () => undefined;
  /**
   * The effect of a failed sync on its file. Of the n unsynced writes to a sector, the first `failedSync(n)` are on
   * disk. The others never will be, even after later syncs, although reads return all of them. If undefined, a later
   * sync also writes them.
   */
  failedSync: ((n: number) => number) | undefined;
  operations = 0;
  readonly #root: DirectoryNode;
  readonly #locks = new Set<string>();

  constructor(root: DirectoryNode = directory()) {
    this.#root = root;
  }

  /**
   * Returns the disk after a power failure. `choose(n)` returns an integer from 0 to n: how many of the n unsynced
   * changes are on disk. It is called for each directory and for each sector of each file, so writes can be torn.
   */
  crash(choose: (n: number) => number): MemoryDisk {
    return new MemoryDisk(survivingDirectory(this.#root, choose));
  }

  /** Returns the disk after the process was killed. Nothing is lost, and nothing more is durable. */
  restart(): MemoryDisk {
    return new MemoryDisk(this.#root);
  }

  /** The sorted paths of all files. */
  paths(): string[] {
    return filesOf(this.#root, "").sort();
  }

  /** The total size of all files. */
  get usedBytes(): number {
    return bytesOf(this.#root);
  }

  /** The content of a file, as reads return it. */
  peek(path: string): Buffer {
    return Buffer.from(this.#file(path).content);
  }

  /** Changes a file like a hardware fault: immediately, durably, and without an operation. */
  poke(path: string, change: (content: Buffer) => Buffer): void {
    const file = this.#file(path);
    file.content = Buffer.from(change(Buffer.from(file.content)));
    file.durable = Buffer.from(file.content);
    file.unsynced = [];
  }

  /** Like `poke`, but flips a single bit of the synced data. Unsynced writes are not affected. */
  flip(path: string, at: number, bit: number): void {
    const { content, durable } = this.#file(path);
    for (const bytes of [content, durable]) if (at < bytes.length) bytes[at] = (bytes[at] as number) ^ (1 << bit);
  }

  /** Makes all reads of the sector with this byte fail with EIO, as long as the file exists. */
  spoil(path: string, at: number): void {
    const file = this.#file(path);
    file.unreadable = [...(file.unreadable ?? []), Math.floor(at / SECTOR_BYTES)];
  }

  async makeDirectory(path: string): Promise<void> {
    await this.#enter("makeDirectory", path);
    let at = this.#root;
    for (const name of parts(path)) {
      const found = at.names.get(name);
      if (found?.kind === "file") throw systemError("EEXIST", path);
      const next = found ?? directory();
      at.names.set(name, next);
      at.durable.set(name, next);
      // A crash must not repeat the removal of an earlier directory with this name.
      at.unsynced = at.unsynced.map(({ removed, set }) => ({
        removed: removed === name ? undefined : removed,
        set: set?.[0] === name ? undefined : set,
      }));
      at = next;
    }
  }

  async list(path: string): Promise<readonly string[]> {
    await this.#enter("list", path);
    const node = this.#find(path);
    if (node === undefined) return [];
    if (node.kind === "file") throw systemError("ENOTDIR", path);
    return [...node.names.keys()].sort();
  }

  async open(path: string): Promise<DiskFile | undefined> {
    await this.#enter("open", path);
    const node = this.#find(path);
    if (node === undefined) return undefined;
    if (node.kind === "directory") throw systemError("EISDIR", path);
    return new MemoryFile(this, path, node);
  }

  openUncached(path: string): Promise<DiskFile | undefined> {
    return this.open(path);
  }

  async create(path: string): Promise<DiskFile> {
    await this.#enter("create", path);
    const parent = this.#parent(path);
    const name = posix.basename(path);
    if (parent.names.has(name)) throw systemError("EEXIST", path);
    const node: FileNode = { kind: "file", content: Buffer.alloc(0), durable: Buffer.alloc(0), unsynced: [] };
    parent.names.set(name, node);
    parent.unsynced.push({ removed: undefined, set: [name, node] });
    return new MemoryFile(this, path, node);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#enter("rename", to);
    const parent = this.#parent(from);
    const target = this.#parent(to);
    const node = parent.names.get(posix.basename(from));
    if (node === undefined) throw systemError("ENOENT", from);
    const replaced = target.names.get(posix.basename(to));
    if (replaced?.kind === "directory" && replaced.names.size > 0) throw systemError("ENOTEMPTY", to);
    parent.names.delete(posix.basename(from));
    const set = [posix.basename(to), node] as const;
    target.names.set(...set);
    parent.unsynced.push({ removed: posix.basename(from), set: parent === target ? set : undefined });
    if (parent === target) return;
    // A crash never loses a file that moves to another directory, but may leave it in both.
    target.durable.set(...set);
    target.unsynced.push({ removed: undefined, set });
  }

  async remove(path: string): Promise<void> {
    await this.#enter("remove", path);
    const parent = this.#parent(path);
    if (!parent.names.delete(posix.basename(path))) throw systemError("ENOENT", path);
    parent.unsynced.push({ removed: posix.basename(path), set: undefined });
  }

  async removeTree(path: string): Promise<void> {
    await this.#enter("removeTree", path);
    if (this.#find(path) === undefined) return;
    const parent = this.#parent(path);
    parent.names.delete(posix.basename(path));
    parent.unsynced.push({ removed: posix.basename(path), set: undefined });
  }

  async syncDirectory(path: string): Promise<void> {
    await this.#enter("syncDirectory", path);
    const node = this.#find(path);
    if (node?.kind !== "directory") throw systemError("ENOENT", path);
    node.durable = new Map(node.names);
    node.unsynced = [];
  }

  async lock(path: string): Promise<{ release(): Promise<void> }> {
    await this.#enter("lock", path);
    if (this.#locks.has(path)) throw systemError("EBUSY", path);
    this.#locks.add(path);
    return { release: async () => void this.#locks.delete(path) };
  }

  async #enter(kind: keyof Disk, path: string): Promise<void> {
    await this.before({ kind, path, count: ++this.operations });
  }

  #find(path: string): DiskNode | undefined {
    let at: DiskNode | undefined = this.#root;
    for (const name of parts(path)) at = at?.kind === "directory" ? at.names.get(name) : undefined;
    return at;
  }

  #parent(path: string): DirectoryNode {
    const node = this.#find(posix.dirname(path));
    if (node?.kind !== "directory") throw systemError("ENOENT", path);
    return node;
  }

  #file(path: string): FileNode {
    const node = this.#find(path);
    if (node?.kind !== "file") throw systemError("ENOENT", path);
    return node;
  }
}

class MemoryFile implements DiskFile {
  readonly #disk: MemoryDisk;
  readonly #path: string;
  readonly #node: FileNode;
  #isClosed = false;

  constructor(disk: MemoryDisk, path: string, node: FileNode) {
    this.#disk = disk;
    this.#path = path;
    this.#node = node;
  }

  async size(): Promise<number> {
    await this.#enter("size");
    return this.#node.content.length;
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    await this.#enter("read");
    return this.#copy(into, position);
  }

  /** Does not count as an operation, because it cannot wait. */
  readNow(into: Uint8Array, position: number): number {
    if (this.#isClosed) throw systemError("EBADF", this.#path);
    return this.#copy(into, position);
  }

  #copy(into: Uint8Array, position: number): number {
    const found = this.#node.content.subarray(position, position + into.length);
    const isRead = (sector: number): boolean =>
      position < (sector + 1) * SECTOR_BYTES && position + found.length > sector * SECTOR_BYTES;
    if (this.#node.unreadable?.some(isRead)) throw Object.assign(systemError("EIO", this.#path), { syscall: "read" });
    into.set(found);
    return found.length;
  }

  async write(from: Uint8Array, position: number): Promise<void> {
    // Copies late, to detect a caller that changes the buffer before the promise resolves.
    await this.#enter("write");
    const bytes = Buffer.from(from);
    this.#node.content = written(this.#node.content, position, bytes);
    this.#node.unsynced.push({ at: position, bytes });
  }

  /** A write followed by a sync of only the written data. */
  async writeSynced(from: Uint8Array, position: number): Promise<void> {
    const end = position + from.length;
    assert(end <= this.#node.content.length, `a synced write beyond the end of ${this.#path}`);
    const behind = this.#node.content.subarray(end, end + ZEROS.length);
    assert(behind.equals(ZEROS.subarray(0, behind.length)), `a synced write to ${this.#path} with content behind it`);
    await this.write(from, position);
    const node = this.#node;
    const written = node.unsynced.at(-1);
    await this.#sync(() => {
      const others = node.unsynced.filter((write) => write !== written);
      node.unsynced = node.unsynced.filter((write) => write === written);
      settle(node);
      node.unsynced = others;
    });
  }

  async allocate(size: number): Promise<void> {
    await this.#enter("allocate");
    const node = this.#node;
    node.content = written(node.content, Math.max(size, node.content.length), Buffer.alloc(0));
    settle(node);
  }

  sync(): Promise<void> {
    return this.#sync(() => settle(this.#node));
  }

  async #sync(settled: () => void): Promise<void> {
    try {
      await this.#enter("sync");
    } catch (error) {
      const { failedSync } = this.#disk;
      if (failedSync !== undefined) lose(this.#node, failedSync);
      throw error;
    }
    settled();
  }

  /** Operations that have begun still end, as with Node. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#enter("close");
  }

  async #enter(kind: Exclude<keyof DiskFile, "readNow">): Promise<void> {
    if (this.#isClosed && kind !== "close") throw systemError("EBADF", this.#path);
    await this.#disk.before({ kind, path: this.#path, count: ++this.#disk.operations });
  }
}

function filesOf({ names }: DirectoryNode, path: string): string[] {
  return [...names].flatMap(([name, node]) =>
    node.kind === "file" ? [`${path}/${name}`] : filesOf(node, `${path}/${name}`),
  );
}

function bytesOf(node: DiskNode): number {
  if (node.kind === "file") return node.content.length;
  return [...node.names.values()].reduce((sum, child) => sum + bytesOf(child), 0);
}

function settle(node: FileNode): void {
  node.durable = written(node.durable, node.content.length, Buffer.alloc(0));
  for (const { at, bytes } of node.unsynced) bytes.copy(node.durable, at);
  node.unsynced = [];
}

function lose(node: FileNode, choose: (n: number) => number): void {
  node.durable = written(survivingFile(node, choose).content, node.content.length, Buffer.alloc(0));
  node.unsynced = [];
}

/** Returns the content with these bytes replaced. Changes it in place unless it has to grow. */
function written(content: Buffer, at: number, bytes: Buffer): Buffer {
  let result = content;
  if (at + bytes.length > content.length) {
    result = Buffer.alloc(at + bytes.length);
    content.copy(result);
  }
  bytes.copy(result, at);
  return result;
}

function survivingDirectory(node: DirectoryNode, choose: (n: number) => number): DirectoryNode {
  const names = new Map(node.durable);
  for (const { removed, set } of node.unsynced.slice(0, choose(node.unsynced.length))) {
    if (removed !== undefined) names.delete(removed);
    if (set !== undefined) names.set(set[0], set[1]);
  }
  const result = directory();
  for (const [name, child] of names) {
    const survivor = child.kind === "file" ? survivingFile(child, choose) : survivingDirectory(child, choose);
    result.names.set(name, survivor);
    result.durable.set(name, survivor);
  }
  return result;
}

function survivingFile(node: FileNode, choose: (n: number) => number): FileNode {
  let content: Buffer = Buffer.from(node.durable);
  const sectors = new Map<number, { readonly at: number; readonly bytes: Buffer }[]>();
  for (const { at, bytes } of node.unsynced) {
    for (let start = at; start < at + bytes.length; ) {
      const end = Math.min(start - (start % SECTOR_BYTES) + SECTOR_BYTES, at + bytes.length);
      const sector = Math.floor(start / SECTOR_BYTES);
      const pieces = sectors.get(sector) ?? [];
      pieces.push({ at: start, bytes: bytes.subarray(start - at, end - at) });
      sectors.set(sector, pieces);
      start = end;
    }
  }
  for (const pieces of sectors.values()) {
    for (const { at, bytes } of pieces.slice(0, choose(pieces.length))) content = written(content, at, bytes);
  }
  return { kind: "file", content, durable: Buffer.from(content), unsynced: [], unreadable: node.unreadable };
}

function directory(): DirectoryNode {
  return { kind: "directory", names: new Map(), durable: new Map(), unsynced: [] };
}

function parts(path: string): string[] {
  return path.split("/").filter((part) => part !== "");
}

function systemError(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}
