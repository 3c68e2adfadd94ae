/** Takes the place of the real disk and state store in src/server/node-host.ts. Without an order, all calls pass through. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Disk, DiskFile } from "../../../storage/disk/disk.ts";
import { DiskError, nodeDisk as realDisk } from "../../../storage/disk/node-disk.ts";
import { openLevelBackend as openRealBackend } from "../../../storage/store/level-backend.ts";
import { SECTOR_BYTES } from "../../../storage/wal/wal-tail.ts";
import { obey } from "./orders.ts";

const failure = (code: string, path: string): Error =>
  new DiskError("write", path, Object.assign(new Error(`${code}, ordered by the nemesis`), { code }));

/** `grows`: the operation needs new blocks. */
async function suffer(path: string, grows: boolean): Promise<void> {
  while (obey("hanging-disk")) await sleep(10);
  const slow = obey("slow-disk");
  if (slow) await sleep(slow.ms);
  if (obey("failing-disk")) throw failure("EIO", path);
  if (grows && obey("full-disk")) throw failure("ENOSPC", path);
}

interface Write {
  readonly bytes: Uint8Array;
  readonly position: number;
}

class FaultyFile implements DiskFile {
  readonly #path: string;
  readonly #file: DiskFile;
  readonly #isLog: boolean;
  readonly #isSegment: boolean;
  /** Writes that the real file does not have yet, oldest first. */
  readonly #cached: Write[] = [];
  #writeBack = Promise.resolve();

  constructor(path: string, file: DiskFile) {
    this.#path = path;
    this.#file = file;
    this.#isLog = path.includes("/wal/");
    this.#isSegment = path.endsWith(".seg");
  }

  async size(): Promise<number> {
    await this.#emptyCache();
    return await this.#file.size();
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    if (this.#cachedIn(position, into.length).length > 0) await this.#emptyCache();
    return await this.#file.read(into, position);
  }

  /** Only segments are read like this, and they have no holes. */
  readNow(into: Uint8Array, position: number): number {
    let read = this.#file.readNow(into, position);
    for (const write of this.#cachedIn(position, into.length)) {
      const at = write.position - position;
      const bytes = write.bytes.subarray(Math.max(0, -at), into.length - at);
      into.set(bytes, Math.max(0, at));
      read = Math.max(read, Math.max(0, at) + bytes.length);
    }
    return read;
  }

  #cachedIn(position: number, length: number): readonly Write[] {
    return this.#cached.filter(
      (write) => write.position < position + length && position < write.position + write.bytes.length,
    );
  }

  async write(from: Uint8Array, position: number): Promise<void> {
    if (!this.#isLog && obey("full-disk")) throw failure("ENOSPC", this.#path);
    if (this.#caches()) this.#cached.push({ bytes: Uint8Array.from(from), position });
    else await this.#file.write(from, position);
  }

  async writeSynced(from: Uint8Array, position: number): Promise<void> {
    if (this.#caches()) {
      await this.write(from, position);
      return await this.sync();
    }
    await suffer(this.#path, false);
    await this.#file.writeSynced(from, position);
  }

  async allocate(size: number): Promise<void> {
    await suffer(this.#path, true);
    await this.#emptyCache();
    await this.#file.allocate(size);
  }

  async sync(): Promise<void> {
    await suffer(this.#path, false);
    const cache = this.#cached.length > 0 ? obey("write-cache") : undefined;
    if (cache) {
      await sleep(cache.ms / 2);
      await this.#inOrder(() => this.#writeSomeSectors());
      await sleep(cache.ms / 2);
    }
    await this.#emptyCache();
    await this.#file.sync();
  }

  async close(): Promise<void> {
    await this.#emptyCache();
    await this.#file.close();
  }

  #caches(): boolean {
    return (this.#isLog || this.#isSegment) && (this.#cached.length > 0 || obey("write-cache") !== undefined);
  }

  /** A kill after this leaves a torn write. */
  async #writeSomeSectors(): Promise<void> {
    const isChosen = new Map<number, boolean>();
    for (const { bytes, position } of [...this.#cached]) {
      for (let at = position; at < position + bytes.length; ) {
        const sector = Math.floor(at / SECTOR_BYTES);
        const end = (sector + 1) * SECTOR_BYTES;
        if (!isChosen.has(sector)) isChosen.set(sector, Math.random() < 0.5);
        if (isChosen.get(sector)) await this.#file.write(bytes.subarray(at - position, end - position), at);
        at = end;
      }
    }
  }

  #emptyCache(): Promise<void> {
    return this.#inOrder(async () => {
      for (let write = this.#cached[0]; write !== undefined; write = this.#cached[0]) {
        await this.#file.write(write.bytes, write.position);
        this.#cached.shift();
      }
    });
  }

  #inOrder(work: () => Promise<void>): Promise<void> {
    this.#writeBack = this.#writeBack.then(work);
    return this.#writeBack;
  }
}

export const nodeDisk: Disk = {
  ...realDisk,
  async open(path) {
    const file = await realDisk.open(path);
    return file && new FaultyFile(path, file);
  },
  async create(path) {
    await suffer(path, true);
    return new FaultyFile(path, await realDisk.create(path));
  },
  async syncDirectory(path) {
    await suffer(path, false);
    await realDisk.syncDirectory(path);
  },
};

/** The table of the store does not use a `Disk`, so its faults happen at the end of each flush. */
export const openLevelBackend: typeof openRealBackend = async (path, options) => {
  const backend = await openRealBackend(path, options);
  const flush = backend.flush.bind(backend);
  // The flush starts first, because it must contain exactly what is staged at the time of the call.
  backend.flush = () => flush().then(() => suffer(path, true));
  return backend;
};
