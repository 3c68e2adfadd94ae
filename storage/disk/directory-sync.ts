import { open } from "node:fs/promises";

/**
 * Makes the names in a directory durable. Does nothing on Windows, which refuses to sync a directory that is open for
 * reading. NTFS writes changes of names to its own journal.
 */
export async function syncDirectory(path: string): Promise<void> {
  if (process.platform === "win32") return;
  const directory = await open(path, "r");
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
