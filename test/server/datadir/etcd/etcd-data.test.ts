import { beforeEach, describe, expect, test } from "vitest";
import type { Config } from "../../../../src/server/config/config.ts";
import { findEtcdData } from "../../../../src/server/datadir/etcd/etcd-data.ts";
import { refuseEtcdData } from "../../../../src/server/datadir/etcd/etcd-refusal.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { AUTH_ENABLED, CONSISTENT_INDEX, encodeUint64, revisionKey } from "../../../../storage/schema.ts";
import { createWal } from "../../../../storage/wal/wal-log.ts";
import { BY_ETCD, batch, entries, METADATA, SMALL, state } from "../../../storage/wal-fixtures.ts";
import { type Row, sourceOf, writtenFile } from "../../../support/bolt-files.ts";
import { configWith, writeFile } from "../machine.ts";

const WAL = "/var/etcd/member/wal";
const SEGMENT = "0000000000000000-0000000000000000.wal";
const META: Row = [CONSISTENT_INDEX, encodeUint64(7)];
const KEYS: Readonly<Record<string, readonly Row[]>> = {
  meta: [META],
  key: [[revisionKey(2, 0), Buffer.from("pair")]],
};
const READS = ["list", "open", "size", "read", "close"];

let disk: MemoryDisk;
beforeEach(() => {
  disk = new MemoryDisk();
});

async function writeDatabase(rows: Readonly<Record<string, readonly Row[]>>): Promise<void> {
  await writeFile(disk, "/var/etcd/member/snap/db", await writtenFile(sourceOf(rows)));
}

const writeEtcdLog = (directory: string): Promise<void> => writeFile(disk, `${directory}/${SEGMENT}`, BY_ETCD);

async function writeOwnLog(directory: string): Promise<void> {
  await (await createWal(disk, directory, METADATA, batch(entries(1, 1, 1), state(1, 1)), SMALL)).close();
}

function configOf(...flags: string[]): Config {
  const urls = ["--listen-peer-urls=http://127.0.0.1:1", "--initial-advertise-peer-urls=http://127.0.0.1:1"];
  return configWith("--data-dir=/var/etcd", ...urls, ...flags);
}

/** Returns the error of a start, which must not have changed anything. */
async function refusal(...flags: string[]): Promise<string> {
  disk.before = ({ kind, path }) => {
    if (!READS.includes(kind)) throw new Error(`${kind} of ${path}`);
  };
  const error: unknown = await refuseEtcdData(disk, configOf(...flags)).catch((reason) => reason);
  disk.before = () => undefined;
  if (!(error instanceof Error)) return "none";
  expect(error.name).toBe("ConfigError");
  return error.message;
}

describe("a start refuses, and names the command for", () => {
  test("the data of an etcd", async () => {
    await writeDatabase(KEYS);
    await writeEtcdLog(WAL);
    expect(await refusal()).toBe(
      "/var/etcd holds the data of an etcd, and a member of Quorate does not start on it. Nothing was changed. To " +
        "continue as this member of its cluster, stop that etcd and start with --adopt-etcd (in a configuration " +
        "file: adopt-etcd: true). For a new cluster, import the data into a new directory, then start this member with --data-dir /var/etcd.quorate. The command: quorate " +
        "import /var/etcd --data-dir /var/etcd.quorate --name a --initial-cluster a=http://127.0.0.1:1 " +
        "--initial-advertise-peer-urls http://127.0.0.1:1",
    );
  });

  test("the data of an etcd on which Quorate has started, and of one without keys", async () => {
    await writeDatabase({ meta: [META] });
    await writeEtcdLog(WAL);
    expect(await refusal()).toContain("quorate import /var/etcd --data-dir");
    await writeFile(disk, "/var/etcd/member/state/CURRENT", "x");
    expect(await refusal()).toContain("quorate import /var/etcd --data-dir");
  });

  test("the data of an etcd with --wal-dir, which may be missing here, or given without the data directory", async () => {
    await writeDatabase(KEYS);
    await writeEtcdLog("/wal");
    expect(await refusal("--wal-dir=/wal")).toContain(
      "quorate import /var/etcd --etcd-wal-dir /wal --data-dir /var/etcd.quorate --wal-dir /wal.quorate --name a",
    );
    expect(await refusal()).toMatch(
      /replace ETCD-WAL-DIR by .* import \/var\/etcd --etcd-wal-dir ETCD-WAL-DIR --data-/,
    );
    expect(await refusal("--wal-dir=/wal", "--data-dir=/new")).toMatch(
      /^the log in \/wal .* import ETCD-DATA-DIR --etcd-wal-dir \/wal --data-dir \/new --wal-dir \/wal\.quorate --name/,
    );
  });

  test("the data of an etcd whose log is elsewhere, beside a log of Quorate", async () => {
    await writeDatabase(KEYS);
    await writeOwnLog(WAL);
    await writeFile(disk, "/var/etcd/member/state/CURRENT", "x");
    expect(await refusal()).toMatch(
      /was created by Quorate\. To start with the data of Quorate .* move \/var\/etcd\/member\/snap to another place\./,
    );
  });

  test("a database that cannot be read", async () => {
    await writeFile(disk, "/var/etcd/member/snap/db", Buffer.alloc(8192, 1));
    await writeOwnLog(WAL);
    expect(await refusal()).toContain("ETCD-WAL-DIR");
  });

  test("a shell, with the members of the cluster and a directory that does not exist yet", async () => {
    await writeDatabase(KEYS);
    await writeEtcdLog(WAL);
    await writeFile(disk, "/var/etcd.quorate/x", "x");
    const cluster = "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2";
    const message = await refusal(cluster, "--initial-cluster-token=it's", "--data-dir=/var/etcd/");
    expect(message).toContain("Import the same directory of an etcd for every member of the new cluster.");
    expect(message).toContain("--data-dir /var/etcd.quorate-2 --name a --initial-cluster a=http://127.0.0.1:1,b=http:");
    expect(message).toMatch(/ --initial-cluster-token 'it'\\''s'$/);
    // A start ignores --initial-cluster without this member, because its log identifies the member. An import does not
    // ignore it.
    expect(await refusal("--initial-cluster=b=http://127.0.0.1:2")).toContain(
      "--initial-cluster a=http://127.0.0.1:1 ",
    );
  });
});

describe("a start accepts", () => {
  test("an empty directory, and one of Quorate", async () => {
    expect(await refusal()).toBe("none");
    await writeOwnLog(WAL);
    expect(await refusal()).toBe("none");
    await writeFile(disk, "/var/etcd/member/state/CURRENT", "x");
    expect(await refusal()).toBe("none");
  });

  test("a directory of Quorate in which an etcd was started by mistake, which leaves a database without keys", async () => {
    await writeOwnLog(WAL);
    await writeFile(disk, "/var/etcd/member/state/CURRENT", "x");
    await writeDatabase({ meta: [META] });
    expect(await refusal()).toBe("none");
  });

  test("a log of an etcd if all data is in the state store of Quorate, because there is nothing to import", async () => {
    await writeEtcdLog(WAL);
    expect(await refusal()).toContain("ETCD-DATA-DIR");
    await writeFile(disk, "/var/etcd/member/state/CURRENT", "x");
    expect(await refusal()).toBe("none");
  });
});

test("findEtcdData returns the content of the database", async () => {
  await writeDatabase({ ...KEYS, auth: [[AUTH_ENABLED, Buffer.of(1)]] });
  await writeEtcdLog(WAL);
  expect(await findEtcdData(disk, { dataDir: "/var/etcd", walDir: WAL })).toEqual({
    database: { path: "/var/etcd/member/snap/db", content: { appliedIndex: 7, isAuthEnabled: true } },
    log: "etcd",
    hasState: false,
  });
});
