import type { Disk, DiskFile } from "./disk.ts";

/** A file system whose writes are not synced. A crash of the machine can lose or damage the data. */
export function withoutSync(disk: Disk): Disk {
  return {
    ...disk,
    open: async (path) => {
      const file = await disk.open(path);
      return file && new UnsyncedFile(file);
    },
    create: async (path) => new UnsyncedFile(await disk.create(path)),
    syncDirectory: nothing,
  };
}

class UnsyncedFile implements DiskFile {
  readonly #file: DiskFile;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  size(): Promise<number> {
    return this.#file.size();
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.#file.read(into, position);
  }

  readNow(into: Uint8Array, position: number): number {
    return this.#file.readNow(into, position);
  }

  write(from: Uint8Array, position: number): Promise<void> {
    return this.#file.write(from, position);
  }

  writeSynced(from: Uint8Array, position: number): Promise<void> {
    return this.#file.write(from, position);
  }

  allocate(size: number): Promise<void> {
    return this.#file.allocate(size);
  }

  sync(): Promise<void> {
    return nothing();
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

async function nothing(): Promise<void> {
  // The data stays in the memory of the system for a while.
}
