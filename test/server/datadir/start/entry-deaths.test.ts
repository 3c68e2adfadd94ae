import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ENTRY_NORMAL, type Entry, type EntryList, lazyEntries } from "../../../../raft/types.ts";
import { EntryDeaths } from "../../../../src/server/datadir/start/entry-deaths.ts";
import type { MemberData } from "../../../../src/server/datadir/start/member-data.ts";
import { UnknownCommandError } from "../../../../src/server/state/unknown-command.ts";
import { configOf } from "../../../../src/tools/cli/data/member-config.ts";
import { BackendError } from "../../../../storage/store/errors.ts";
import { silent } from "../../../support/silent-logger.ts";

let folder: string;
let path: string;
/** The level of each line, with its entry. */
let logged: string[];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "quorate-deaths-"));
  mkdirSync(join(folder, "member"));
  path = join(folder, "member/applying");
  logged = [];
});
afterEach(() => rmSync(folder, { recursive: true }));

const entryAt = (index: number): Entry => ({ index, term: 2, type: ENTRY_NORMAL, data: Buffer.alloc(0) });

/** Starts with three entries in the log, and begins to apply the entry `last`. */
async function runInto(last: number, entries: EntryList = [1, 2, 3].map(entryAt)): Promise<EntryDeaths> {
  const note = (level: string) => (fields: object) =>
    logged.push(`${level} ${Reflect.get(fields, "entry-index") ?? "-"}`);
  const log = { ...silent, info: note("info"), warn: note("warn"), error: note("error") };
  const data = { restored: { applied: 0, before: { index: 0 }, entries } };
  const part = await EntryDeaths.open(configOf({ "data-dir": folder }), data as unknown as MemberData, log);
  for (let index = 1; index <= last; index++) {
    part.applying(entryAt(index));
    if (index < last) part.applied({ index });
  }
  return part;
}

function kill(part: EntryDeaths): void {
  const left = readFileSync(path);
  part.stop();
  writeFileSync(path, left);
}

test("only deaths in the same entry add up, and a success ends the suspicion", async () => {
  for (const index of [1, 2, 0, 2]) kill(await runInto(index));
  await runInto(5);
  expect(logged).toEqual(["warn 1", "info 1", "warn 2", "warn 2", "error 2", "info 2"]);
  expect(readdirSync(join(folder, "member"))).toEqual([]);
});

test("a kill between entries, a stop, a fault of the disk and an unknown command are no deaths", async () => {
  const waiting = await runInto(2);
  waiting.applied({ index: 2 });
  await Promise.resolve();
  kill(waiting);
  (await runInto(2)).stop();
  (await runInto(2)).failed(new BackendError("full"));
  (await runInto(2)).failed(new UnknownCommandError("new"));
  await runInto(0);
  expect(logged).toEqual([]);
});

test("a file that is damaged or cannot be used does not stop the member", async () => {
  writeFileSync(path, "damaged text");
  await runInto(5);
  mkdirSync(path);
  await runInto(5);
  expect(logged).toEqual(["warn -"]);
});

test("deaths of a release that has loaded a long log at once do not count against an entry", async () => {
  const long = lazyEntries(3, (offset) => entryAt(1 + offset));
  writeFileSync(path, Float64Array.of(2, 2, 5));
  kill(await runInto(2, long));
  expect(logged).toEqual([]);
  (await runInto(0, long)).stop();
  writeFileSync(path, Float64Array.of(2, 2, 5));
  (await runInto(0)).stop();
  expect(logged).toEqual(["warn 2", "error 2"]);
});
