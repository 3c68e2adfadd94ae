/** Common sequences of operations on a Disk. */
import type { Disk } from "./disk.ts";

/** Calls `work`, and then closes the resource, even if `work` fails. */
export async function closing<R extends { close(): Promise<void> }, T>(
  resource: R,
  work: (resource: R) => Promise<T>,
): Promise<T> {
  try {
    return await work(resource);
  } finally {
    await resource.close();
  }
}

/** Holds these locks during `work`. */
export async function withLocks<T>(
  disk: Disk,
  [path, ...others]: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  if (path === undefined) return await work();
  const lock = await disk.lock(path);
  return await withLocks(disk, others, work).finally(() => lock.release());
}

/** Returns undefined if the file does not exist. */
export async function readWholeFile(disk: Disk, path: string): Promise<Buffer | undefined> {
  const file = await disk.open(path);
  if (file === undefined) return undefined;
  return await closing(file, async () => {
    const bytes = Buffer.alloc(await file.size());
    await file.read(bytes, 0);
    return bytes;
  });
}

/** Creates a file and syncs its content, but not its name. */
export async function writeNewFile(
  disk: Disk,
  path: string,
  chunks: AsyncIterable<Buffer> | readonly Buffer[],
): Promise<void> {
  await closing(await disk.create(path), async (file) => {
    let at = 0;
    for await (const chunk of chunks) {
      await file.write(chunk, at);
      at += chunk.length;
    }
    await file.sync();
  });
}

/** Formats a number for the name of a file, as etcd does. */
export function hex16(value: number): string {
  return value.toString(16).padStart(16, "0");
}
