import type { Disk, DiskFile } from "./disk.ts";

/** A file system whose writes are not synced. A crash of the machine can lose or damage the data. */
export function withoutSync(disk: Disk): Disk {
  return {
    ...disk,
    open: async (path) => {
      const file = await disk.open(path);
      return file && unsynced(file);
    },
    create: async (path) => unsynced(await disk.create(path)),
    syncDirectory: nothing,
  };
}

function unsynced(file: DiskFile): DiskFile {
  return {
    size: () => file.size(),
    read: (into, position) => file.read(into, position),
    readNow: (into, position) => file.readNow(into, position),
    write: (from, position) => file.write(from, position),
    writeSynced: (from, position) => file.write(from, position),
    allocate: (size) => file.allocate(size),
    sync: nothing,
    close: () => file.close(),
  };
}

async function nothing(): Promise<void> {
  // The data stays in the memory of the system for a while.
}
