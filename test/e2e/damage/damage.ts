/** Damages the data of a stopped member. */
import { readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import type { RowSource } from "../../../storage/backend.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";
import type { MemberProcess } from "../../support/cluster.ts";

export const stateOf = ({ dataDir }: MemberProcess): string => join(dataDir, "member", "state");
export const tableOf = (member: MemberProcess): string => join(stateOf(member), "table");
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

/** Changes a value in the state store. Its files stay valid, so only a comparison with other members can find that. */
export async function changeValue(member: MemberProcess, part: string | Buffer): Promise<void> {
  const state = stateOf(member);
  const [store, copy] = [await openLevelBackend(state), await openLevelBackend(`${state}.changed`)];
  const rows = store.snapshot();
  let changes = 0;
  const changed = (row: Uint8Array): Buffer => {
    const value = Buffer.from(row);
    const at = value.indexOf(part);
    if (at < 0) return value;
    changes++;
    return value.fill(value.readUInt8(at) ^ 1, at, at + 1);
  };
  const source: RowSource = {
    range: async (...range) => (await rows.range(...range)).map(([key, value]) => [key, changed(value)]),
  };
  await copy.load(source, () => undefined);
  await rows.close();
  await Promise.all([store.close(), copy.close()]);
  expect(changes).toBe(1);
  await rm(state, { recursive: true });
  await rename(`${state}.changed`, state);
}
