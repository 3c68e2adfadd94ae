/** Quorate does not start with the data directory of an etcd and does not change it, but can import all of it. */
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";
import { openWal } from "../../../storage/wal/wal-log.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, quorate } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import {
  addUsers,
  contentOf,
  digestOf,
  expectChecked,
  load,
  restoreFlags,
  succeed,
  usersOf,
} from "../backup/data-moves.ts";

vi.setConfig({ testTimeout: 240_000 });

/** Returns the error of a start of Quorate, which must end and must not change any file. */
async function refusalOf(from: Cluster, ...flags: string[]): Promise<string> {
  const before = await digestOf(from.directory);
  const log = await from.member(0).variant(flags, quorate).failToStart();
  expect(await digestOf(from.directory)).toBe(before);
  const line = log.split("\n").find((text) => text.includes("failed to start the member"));
  return JSON.parse(line ?? "{}").error;
}

/** Runs the command that the error contains, and returns a client of the member that is started on the result. */
async function importAsTold(from: Cluster, refusal: string): Promise<ApiClient> {
  const words = /The command: quorate (.*)$/.exec(refusal)?.[1]?.split(" ") ?? [];
  await succeed(quorate, ...words);
  const places = ["--data-dir", "--wal-dir"].filter((flag) => words.includes(flag));
  const flags = places.map((flag) => `${flag}=${words[words.indexOf(flag) + 1]}`);
  await from.start([from.replace(from.member(0), from.member(0).variant(flags, quorate))]);
  return from.client();
}

/**
 * Creates the state that an old release of Quorate leaves after a start on such data: a state store, and entries after
 * those of etcd.
 */
async function letQuorateContinue(dataDir: string): Promise<void> {
  const backend = await openLevelBackend(join(dataDir, "member", "state"));
  await backend.close();
  const nothing = { index: 0, term: 0 };
  const replay = await openWal(nodeDisk, join(dataDir, "member", "wal"), nothing, { segmentBytes: 64_000_000 });
  if (replay === undefined) throw new Error(`no log in ${dataDir}`);
  const last = replay.entries.at(-1) ?? replay.before;
  const entry = { type: 0 as const, term: last.term + 1, index: last.index + 1, data: Buffer.alloc(0) };
  const hardState = { term: entry.term, vote: 0n, commit: entry.index };
  await replay.wal.append({ entries: [entry], hardState, mustSync: true });
  await replay.wal.close();
}

describe("the data directory of an etcd", () => {
  test.each([
    ["that was killed", "SIGKILL", false],
    ["on which Quorate has started", "SIGTERM", true],
  ] as const)("%s: refused unchanged, and the named command imports all of it", async (_, signal, isContinued) => {
    const from = await startForTest(1, [], etcdBinary);
    const etcd = from.member(0);
    await load(from.client(etcd));
    const known = await contentOf(from.client(etcd));
    await etcd.kill(signal);
    if (isContinued) await letQuorateContinue(etcd.dataDir);
    expect(await refusalOf(from, "--force-new-cluster")).toContain(`${etcd.dataDir} holds the data of an etcd`);
    const inspected = await run(quorate, ["inspect", etcd.dataDir]);
    expect([inspected.code, inspected.stdout]).toEqual([1, expect.stringContaining("data of an etcd, not of Quorate")]);
    const healed = await run(quorate, ["heal", ...etcd.flags]);
    expect([healed.code, healed.stderr]).toEqual([1, expect.stringContaining("holds the data of an etcd")]);
    expect(await contentOf(await importAsTold(from, await refusalOf(from)))).toEqual(known);
  });

  test("with a --wal-dir: with and without that flag", async () => {
    const from = await startForTest(
      1,
      (_place, _all, directory) => [`--wal-dir=${join(directory, "log")}`],
      etcdBinary,
    );
    const etcd = from.member(0);
    await load(from.client(etcd));
    const known = await contentOf(from.client(etcd));
    await etcd.kill("SIGKILL");
    expect(await refusalOf(from, `--wal-dir=${etcd.dataDir}/member/wal`)).toContain("--etcd-wal-dir ETCD-WAL-DIR");
    expect(await contentOf(await importAsTold(from, await refusalOf(from)))).toEqual(known);
  });

  test("fresh from etcdutl snapshot restore", async () => {
    const from = await startForTest(1, [], etcdBinary);
    const etcd = from.member(0);
    await load(from.client(etcd));
    const known = await contentOf(from.client(etcd));
    const file = join(from.directory, "saved.db");
    await etcdctl(from.endpoints, "snapshot", "save", file);
    await etcd.kill();
    await rename(etcd.dataDir, `${etcd.dataDir}.old`);
    await succeed("etcdutl", "snapshot", "restore", file, ...restoreFlags(etcd));
    expect(await contentOf(await importAsTold(from, await refusalOf(from)))).toEqual(known);
  });

  test("with authentication: refused, and imported with all users; passwords are required as before", async () => {
    // After SIGKILL, all users are only in the log.
    const from = await startForTest(1, ["--backend-batch-interval=1h", "--backend-batch-limit=1000000"], etcdBinary);
    const etcd = from.member(0);
    const client = from.client(etcd);
    await client.put("key/1", "1");
    await addUsers(client);
    await client.unary(rpcs.AuthAuthEnable, {});
    await client.login("root", "secret");
    const known = { content: await contentOf(client), users: await usersOf(client) };
    await etcd.kill("SIGKILL");
    const imported = await importAsTold(from, await refusalOf(from));
    await imported.login("root", "secret");
    expect({ content: await contentOf(imported), users: await usersOf(imported) }).toEqual(known);
    await expectChecked(imported);
  });
});
