/** Damages the data of a stopped member. */
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { expect } from "vitest";
import { markOf, sealed, sealedWithMark, unsealed } from "../../storage/store/level-rows.ts";
import type { MemberProcess } from "./cluster.ts";

export const stateOf = ({ dataDir }: MemberProcess): string => join(dataDir, "member", "state");
export const walOf = ({ dataDir }: MemberProcess): string => join(dataDir, "member", "wal");

/** The paths of the matching files, sorted. There must be one. */
export async function filesIn(directory: string, name: RegExp): Promise<[string, ...string[]]> {
  const [first, ...rest] = (await readdir(directory)).filter((file) => name.test(file)).sort();
  if (first === undefined) throw new Error(`${directory} has no file like ${name}`);
  return [join(directory, first), ...rest.map((file) => join(directory, file))];
}

/** Changes the file that contains the most data. `used` is its length without the zeros at its end. */
export async function changeLargest(
  paths: readonly string[],
  change: (content: Buffer, used: number) => Buffer,
): Promise<void> {
  const files = await Promise.all(
    paths.map(async (path) => {
      const content = await readFile(path);
      return { path, content, used: content.findLastIndex((byte) => byte !== 0) + 1 };
    }),
  );
  const { path, content, used } = files.reduce((a, b) => (a.used >= b.used ? a : b));
  await writeFile(path, change(content, used));
}

/** Inverts 16 bytes after a third of the data. Fewer could hit only the padding of a record. */
export function flipped(content: Buffer, used: number): Buffer {
  const at = Math.floor(used / 3);
  content.set(
    content.subarray(at, at + 16).map((byte) => ~byte),
    at,
  );
  return content;
}

/** Changes a value in the state store. With `hasValidChecksum`, only a comparison with other members can find that. */
export async function changeValue(member: MemberProcess, text: string, hasValidChecksum: boolean): Promise<void> {
  const db = new ClassicLevel<Buffer, Buffer>(stateOf(member), { keyEncoding: "buffer", valueEncoding: "buffer" });
  const rows = (await db.iterator().all()).filter(([, row]) => row.includes(text));
  expect(rows).toHaveLength(1);
  for (const [key, row] of rows) {
    const value = Buffer.from(hasValidChecksum ? (unsealed(key, row) as Buffer) : row);
    value.write("?", value.indexOf(text));
    const stated = markOf(key, row);
    const valid = stated === undefined ? sealed(key, value) : sealedWithMark(key, value, stated);
    await db.put(key, hasValidChecksum ? valid : value);
  }
  await db.close();
}
