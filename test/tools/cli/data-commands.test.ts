/** The expected hashes are those that etcdutl 3.6.17 prints for the same file. */

import { randomBytes } from "node:crypto";
import { cp, mkdir, open, readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { lockPath } from "../../../storage/disk/node-lock.ts";
import { revisionKey } from "../../../storage/schema.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";
import { temporaryDirectory } from "../../embed/fixtures.ts";
import { fillWithHistory, flipped, snapshotOf } from "./saved-state.ts";
import { failed, misused, typed } from "./terminal.ts";

const HASH = { hash: 1281210377, hashRevision: 41, compactRevision: 20 };
const STATUS = { hash: 1221816389, revision: 41, totalKey: 11, totalSize: 24576, version: "3.6.0" };

const bytes = await snapshotOf(fillWithHistory);

let root: string;
let file: string;
beforeEach(async () => {
  root = temporaryDirectory();
  file = join(root, "saved.db");
  await writeFile(file, bytes);
});

const jsonOf = async (...words: string[]) => JSON.parse((await typed([...words, "-w", "json"])).out);

async function etcdDirectory(): Promise<string> {
  const dataDir = join(root, "etcd");
  await mkdir(join(dataDir, "member", "snap"), { recursive: true });
  await writeFile(join(dataDir, "member", "snap", "db"), bytes.subarray(0, -32));
  return dataDir;
}

/** Creates the data directory of a member with the same keys. */
async function memberDirectory(): Promise<string> {
  const dataDir = join(root, "member1");
  expect(await typed(["restore", file, "--bump-revision=0", `--data-dir=${dataDir}`])).toMatchObject({ code: 0 });
  return dataDir;
}

/** Flips a bit in the middle of the file. */
async function damage(path: string): Promise<void> {
  const content = await readFile(path);
  await writeFile(path, flipped(content, content.length >> 1));
}

describe("quorate hashkv and quorate status", () => {
  test("print the values of etcdutl for a snapshot with and without its hash, and for the directory of an etcd", async () => {
    const raw = join(root, "raw.db");
    await writeFile(raw, bytes.subarray(0, -32));
    for (const path of [file, raw, await etcdDirectory()]) {
      expect(await jsonOf("hashkv", path)).toEqual(HASH);
      expect(JSON.parse((await typed(["status", path, "--write-out=json"])).out)).toEqual(STATUS);
    }
    expect(await readFile(file)).toEqual(bytes);
  });

  test("--rev: hash an earlier revision, and refuse one that is not there", async () => {
    const hashes: readonly (readonly [number, string])[] = [
      [40, "3193736600, 40, 20\n"],
      [30, "557730384, 30, 20\n"],
      [21, "3003743543, 21, 20\n"],
      [20, "320008014, 20, 20\n"],
    ];
    for (const [revision, out] of hashes) {
      expect(await typed(["hashkv", file, `--rev=${revision}`])).toEqual({ code: 0, out, err: "" });
    }
    const available = "the data has revisions 20 to 41";
    expect(await typed(["hashkv", file, "--rev=19"])).toEqual(
      failed(`mvcc: required revision has been compacted: ${available}`),
    );
    expect((await typed(["hashkv", file, "--rev=42"])).err).toBe(
      `Error: mvcc: required revision is a future revision: ${available}\n`,
    );
  });

  test("have the output formats of etcdutl", async () => {
    const outOf = async (...words: string[]): Promise<string> => (await typed(words)).out;
    expect(await outOf("status", file)).toBe("48d37045, 41, 11, 25 kB, 3.6.0\n");
    expect(await outOf("status", file, "-w", "fields")).toBe(
      '"Hash" : 1221816389\n"Revision" : 41\n"Keys" : 11\n"Size" : 24576\n"Version" : 3.6.0\n',
    );
    expect(await outOf("status", file, "-w=table")).toBe(
      [
        "+----------+----------+------------+------------+---------+",
        "|   HASH   | REVISION | TOTAL KEYS | TOTAL SIZE | VERSION |",
        "+----------+----------+------------+------------+---------+",
        "| 48d37045 |       41 |         11 |      25 kB |   3.6.0 |",
        "+----------+----------+------------+------------+---------+",
        "",
      ].join("\n"),
    );
    expect(await outOf("hashkv", file, "-w", "fields")).toBe(
      '"Hash" : 1281210377\n"Hash revision" : 41\n"Compact revision" : 20\n',
    );
    expect(await typed(["hashkv", file, "-w", "protobuf"])).toEqual(
      failed('unsupported output format "protobuf": use simple, json, table or fields', 4),
    );
  });

  test("an empty database has no revision", async () => {
    await writeFile(file, await snapshotOf(() => undefined));
    expect((await typed(["status", file])).out).toBe("418e1d58, 0, 0, 16 kB, \n");
    expect((await typed(["hashkv", file])).out).toBe("1084519789, 1, -1\n");
  });

  test("read the data directory of a stopped member, and change nothing in it", async () => {
    const dataDir = await memberDirectory();
    const before = await readdir(dataDir, { recursive: true });
    expect(await typed(["hashkv", dataDir])).toEqual({ code: 0, out: "1281210377, 41, 20\n", err: "" });
    const { hash, totalSize, ...status } = STATUS;
    // The rows of the cluster, and the size of the store, differ from those in the file.
    expect(await jsonOf("status", dataDir)).toMatchObject({ ...status, version: "" });
    expect(await readdir(dataDir, { recursive: true })).toEqual(before);
    const moved = join(root, "wal");
    await rename(join(dataDir, "member", "wal"), moved);
    expect((await typed(["hashkv", dataDir])).err).toContain(`there is no log in ${dataDir}/member/wal`);
    expect((await typed(["hashkv", dataDir, "--wal-dir", moved])).out).toBe("1281210377, 41, 20\n");
  });

  test("refuse damaged data", async () => {
    const dataDir = await memberDirectory();
    const state = join(dataDir, "member", "state");
    const segments = (await readdir(state)).filter((name) => name.endsWith(".seg"));
    expect(segments).not.toEqual([]);
    for (const path of [file, ...segments.map((name) => join(state, name))]) await damage(path);
    for (const command of ["hashkv", "status"]) {
      const err = expect.stringMatching(/^Error: expected sha256 /);
      expect(await typed([command, file])).toEqual({ code: 1, out: "", err });
      expect(await typed([command, dataDir])).toEqual({ code: 1, out: "", err: expect.stringContaining(dataDir) });
    }
  });

  test("name the mistake in the arguments", async () => {
    const cases: readonly (readonly [readonly string[], string])[] = [
      [["hashkv", file, "--rev=-1"], 'invalid argument "-1" for "--rev" flag: not a whole number from 0 to 2^53 - 1'],
      [["status", join(root, "none")], `open ${join(root, "none")}: no such file or directory`],
      [["status", root], `there is no data of a member in ${root}: use the --data-dir of a member, or a snapshot file`],
    ];
    for (const [words, message] of cases) {
      expect(await typed(words)).toEqual(failed(message));
    }
    expect(await typed(["hashkv"])).toEqual(misused("hashkv", "accepts 1 path, received 0"));
    expect(await typed(["status", file, file])).toEqual(misused("status", "accepts 1 path, received 2"));
  });
});

describe("quorate defrag", () => {
  test("frees the space of deleted rows, and keeps the others", async () => {
    const dataDir = await memberDirectory();
    const state = join(dataDir, "member", "state");
    const backend = await openLevelBackend(state);
    const keys = Array.from({ length: 2_000 }, (_, i) => revisionKey(1_000 + i, 0));
    for (const key of keys) backend.put("key", key, randomBytes(200));
    await backend.flush();
    for (const key of keys) backend.delete("key", key);
    await backend.flush();
    await backend.close();
    const { code, out } = await typed(["defrag", dataDir, "-w", "json"]);
    const { sizeBefore, sizeAfter } = JSON.parse(out) as { sizeBefore: number; sizeAfter: number };
    expect(code).toBe(0);
    expect(sizeBefore).toBeGreaterThan(200_000);
    expect(sizeAfter).toBeLessThan(50_000);
    expect(await jsonOf("hashkv", dataDir)).toEqual(HASH);
    expect((await typed(["defrag", "--data-dir", dataDir])).out).toMatch(/^([\d.]+ k?B) before, \1 after\n$/);
  });

  test("an interruption leaves the store intact", async () => {
    const dataDir = await memberDirectory();
    const interrupted = AbortSignal.abort(new Error("interrupted (SIGINT)"));
    expect(await typed(["defrag", dataDir], { interruption: () => interrupted })).toEqual(
      failed("interrupted (SIGINT)"),
    );
    expect(await jsonOf("hashkv", dataDir)).toEqual(HASH);
  });

  test("refuses the data of an etcd, and a directory without data", async () => {
    expect((await typed(["defrag", await etcdDirectory()])).err).toContain("use etcdutl defrag --data-dir ");
    expect((await typed(["defrag", join(root, "none")])).err).toContain("there is no data of a member in ");
    expect(await readdir(root)).toEqual(["etcd", "saved.db"]);
  });
});

test("a running member is refused with its process id", async () => {
  const dataDir = await memberDirectory();
  const lock = await lockPath(join(dataDir, "member", "lock"));
  const file = await open(join(dataDir, "member", "state", "CURRENT"));
  for (const command of ["hashkv", "status", "defrag"]) {
    expect(await typed([command, dataDir])).toEqual(
      failed(`${dataDir} is in use by process ${process.pid}: stop this member first`),
    );
  }
  const inspected = await typed(["inspect", dataDir]);
  expect([inspected.code, inspected.out.replaceAll(/\s+/g, " ")]).toEqual([
    1,
    `${dataDir} in use by process ${process.pid}; not inspected ` +
      `Note: a member is running on ${dataDir}: stop it first, or inspect a copy of the directory `,
  ]);
  await file.close();
  await lock.release();
});

// The claim of a member in a container is not visible, but the kernel's lock on its store is.
test.runIf(process.platform === "linux")("a member is refused if only its store shows that it runs", async () => {
  const dataDir = await memberDirectory();
  const backend = await openLevelBackend(join(dataDir, "member", "state"));
  for (const command of ["hashkv", "status", "defrag"]) {
    expect((await typed([command, dataDir])).err).toContain(`${dataDir} is in use by process ${process.pid}`);
  }
  await backend.close();
});

test("a copy of a running member's directory is read, although it contains the lock", async () => {
  const dataDir = await memberDirectory();
  const lock = await lockPath(join(dataDir, "member", "lock"));
  const copy = join(root, "copy");
  await cp(dataDir, copy, { recursive: true });
  expect((await typed(["hashkv", copy])).code).toBe(0);
  expect((await typed(["inspect", copy])).out).toContain("has the most recent data");
  await lock.release();
});
