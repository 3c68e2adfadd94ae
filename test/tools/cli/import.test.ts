/**
 * Imports a directory that has the layout of an etcd's, so that no etcd is needed. test/e2e/migration/etcd-directory.long.test.ts
 * imports real ones.
 */

import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { AuthDisableRequest, Metadata, PutRequest, Request } from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import * as walpb from "../../../proto/generated/walpb.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { encodeCommand } from "../../../src/server/state/entry.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import {
  AUTH_ENABLED,
  CONSISTENT_INDEX,
  encodeUint64,
  memberKey,
  REMOVED_MEMBER,
  revisionKey,
  TERM,
} from "../../../storage/schema.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";
import { RecordWriter } from "../../../storage/wal/wal-record.ts";
import { temporaryDirectory } from "../../embed/fixtures.ts";
import { entry, METADATA, state } from "../../storage/wal-fixtures.ts";
import { type Row, sourceOf, writtenFile } from "../../support/bolt-files.ts";
import { failed, type Typed, typed } from "./terminal.ts";

/** The database contains the first two entries of the log. */
const IN_DATABASE = 2;
const PUT: Command = { put: PutRequest.create({ key: "from-log", value: Buffer.from("2") }) };

let root: string;
let etcd: string;
let logFile: string;
beforeEach(() => {
  root = temporaryDirectory();
  etcd = join(root, "etcd");
  logFile = join(etcd, "member", "wal", "0000000000000000-0000000000000000.wal");
});

function logOf(behind: readonly Command[]): Buffer {
  const writer = new RecordWriter(0);
  writer.seed();
  writer.metadata(encode(Metadata, METADATA));
  writer.snapshot(encode(walpb.Snapshot, walpb.Snapshot.create()));
  writer.entry(entry(1, 1, ""));
  writer.hardState(state(1, 1));
  writer.entry(entry(IN_DATABASE, 2, ""));
  for (const [i, command] of behind.entries()) {
    writer.entry(entry(IN_DATABASE + 1 + i, 2, encodeCommand(command, BigInt(i + 1), 1_000) ?? ""));
  }
  writer.hardState(state(2, IN_DATABASE + behind.length));
  return Buffer.concat([writer.bytes, Buffer.alloc(4_096)]);
}

async function writeEtcd(
  behind: readonly Command[],
  auth: Row[] = [],
  removed: Row[] = [],
  hasTerm = true,
): Promise<void> {
  const kv = { key: "from-database", value: Buffer.from("1"), version: 1, createRevision: 2, modRevision: 2 };
  const rows = {
    meta: [
      [CONSISTENT_INDEX, encodeUint64(IN_DATABASE)],
      ...(hasTerm ? [[TERM, encodeUint64(2)] as const] : []),
    ] satisfies Row[],
    key: [[revisionKey(2, 0), encode(KeyValue, KeyValue.create(kv))]] satisfies Row[],
    auth,
    members_removed: removed,
  };
  await mkdir(join(etcd, "member", "snap"), { recursive: true });
  await mkdir(join(etcd, "member", "wal"), { recursive: true });
  await writeFile(join(etcd, "member", "snap", "db"), await writtenFile(sourceOf(rows)));
  await writeFile(logFile, logOf(behind));
}

async function letQuorateStart(): Promise<void> {
  await (await openLevelBackend(join(etcd, "member", "state"))).close();
}

/** Runs the subcommand, which must succeed. */
async function importInto(name: string, words = ["import", etcd]): Promise<Typed> {
  const result = await typed([...words, `--data-dir=${join(root, name)}`]);
  expect(result.code).toBe(0);
  return result;
}

describe("quorate import", () => {
  test("copies the database and applies the later entries of the log, also after Quorate has started there", async () => {
    await writeEtcd([PUT]);
    const log = await readFile(logFile);
    const first = await importInto("first");
    expect(first.out).toContain("first: revision 3, 2 keys, 0 leases;");
    expect(first.err).not.toContain("Quorate has started on");
    await letQuorateStart();
    const second = await importInto("second");
    expect(second.out).toContain("second: revision 3, 2 keys, 0 leases;");
    expect(second.err).toContain("Quorate has started on");
    expect((await readFile(logFile)).equals(log)).toBe(true);
  });

  test("reads the database of etcd 3.4, which has no term, and warns of the keys of the v2 API", async () => {
    const v2 = (method: string) => ({ v2: Request.create({ method, path: `/1/${method}` }) }) as Command;
    await writeEtcd([v2("QGET"), v2("PUT"), PUT], [], [], false);
    const { out, err } = await importInto("new");
    expect(out).toContain("new: revision 3, 2 keys, 0 leases;");
    expect(err).toContain('warning: the keys of the v2 API are not imported: "/v2/keys/PUT"\n');
    expect(err).not.toContain("member list");
  });

  test("refuses a directory that a running member of Quorate uses", async () => {
    await writeEtcd([PUT]);
    await letQuorateStart();
    const lock = await nodeDisk.lock(join(etcd, "member", "lock"));
    const message = `a member of Quorate runs on ${etcd} (process ${process.pid}): stop it first`;
    expect(await typed(["import", etcd, `--data-dir=${join(root, "new")}`])).toEqual(failed(message));
    await lock.release();
    await importInto("new");
  });

  test("keeps authentication enabled, and applies the rest of the log with the permissions of that time", async () => {
    await writeEtcd([PUT, { authDisable: AuthDisableRequest.create() }], [[AUTH_ENABLED, Buffer.of(1)]]);
    const { out, err } = await importInto("new");
    // Neither command has a user, so etcd has refused both.
    expect(out).toContain("new: revision 2, 1 key, 0 leases;");
    expect(err).toContain("authentication is enabled: clients need the users and passwords of the old cluster");
    expect(err).toContain("before they log in: the member list will need a login");
  });
});

test("import and restore warn if the data is from a member that was removed", async () => {
  await writeEtcd([PUT], [], [[memberKey(METADATA.nodeID), REMOVED_MEMBER]]);
  const warning = `warning: member ${memberKey(METADATA.nodeID)}, from which this data comes, was removed from its cluster.`;
  expect((await importInto("imported")).err).toContain(warning);
  const database = join(etcd, "member", "snap", "db");
  expect((await importInto("restored", ["restore", database, "--skip-hash-check"])).err).toContain(warning);
  await writeEtcd([PUT], [], [[memberKey(METADATA.nodeID + 1n), REMOVED_MEMBER]]);
  expect((await importInto("of another")).err).not.toContain("removed");
});

test("quorate inspect detects the data of an etcd, and names the command to import it", async () => {
  await writeEtcd([PUT], [[AUTH_ENABLED, Buffer.of(1)]]);
  const { code, out } = await typed(["inspect", etcd]);
  expect(code).toBe(1);
  const text = out.replaceAll(/\s+/g, " ");
  expect(text).toContain("data of an etcd, not of Quorate; its database is at entry 2; authentication is enabled");
  expect(text).toContain("entries 1 to 3; last: entry 3 of term 2");
  expect(text).toContain(`quorate import ${etcd} --data-dir ${etcd}.quorate`);
  const report = JSON.parse((await typed(["inspect", "--json", etcd])).out);
  expect(report).toMatchObject({ best: null, members: [{ etcd: { log: "etcd", hasState: false } }] });
});
