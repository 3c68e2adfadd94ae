/** Replaces the content of a closed store by other tables, in one atomic step. */
import { open, rename } from "node:fs/promises";
import { join } from "node:path";
import { syncDirectory } from "../disk/directory-sync.ts";
import { levelNames } from "./level-files.ts";
import { manifestOf, type Version } from "./level-manifest.ts";

/** No file of the store has this number or a higher one. */
export async function firstFreeNumber(path: string, { nextFile }: Version): Promise<number> {
  const taken = (await levelNames(path)).map((name) => Number.parseInt(name.replace("MANIFEST-", ""), 10) || 0);
  return 1 + Math.max(nextFile, ...taken);
}

export function tableName(number: number): string {
  return `${digits(number)}.ldb`;
}

/**
 * Makes the tables the content of the store. Their files must be in its directory and durable. `free` and the next two
 * numbers must be unused. LevelDB deletes the old files when it opens the store. After a crash, the store has either the
 * old content or the new one.
 */
export async function switchTo(
  path: string,
  { tables, lastSequence }: Pick<Version, "tables" | "lastSequence">,
  free: number,
): Promise<void> {
  const manifest = `MANIFEST-${digits(free + 1)}`;
  await writeSynced(join(path, `${digits(free)}.log`), Buffer.alloc(0));
  const version = { tables, lastSequence, log: free, previousLog: 0, nextFile: free + 3 };
  await writeSynced(join(path, manifest), manifestOf(version));
  const current = join(path, `${digits(free + 2)}.dbtmp`);
  await writeSynced(current, Buffer.from(`${manifest}\n`));
  await syncDirectory(path);
  await rename(current, join(path, "CURRENT"));
  await syncDirectory(path);
}

function digits(number: number): string {
  return String(number).padStart(6, "0");
}

export async function writeSynced(path: string, content: Buffer): Promise<void> {
  const file = await open(path, "w");
  try {
    await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
}
