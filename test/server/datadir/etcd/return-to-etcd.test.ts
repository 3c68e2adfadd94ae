import { beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { InternalRaftRequest, PutRequest, RequestHeader } from "../../../../proto/generated/etcdserverpb.ts";
import { ClusterVersionSetRequest } from "../../../../proto/generated/membershippb.ts";
import type { Entry } from "../../../../raft/types.ts";
import { hasEtcdDatabase } from "../../../../src/server/datadir/etcd/etcd-data.ts";
import { type Returned, returnToEtcd } from "../../../../src/server/datadir/etcd/return-to-etcd.ts";
import { release } from "../../../../src/server/datadir/start/member-data.ts";
import { sourceOf, writtenFile } from "../../../support/bolt-files.ts";
import { addition, member as memberRecord, removal } from "../etcd-directory.ts";
import { configWith, Machine, writeFile } from "../machine.ts";
import { startEtcd } from "./etcd-start.ts";

const MEMBER_DIR = "/a/member";
const PUTS = 12;
const UNKNOWN = 5;
const PLENTY = 1e12;

const URLS = ["--initial-advertise-peer-urls=http://a:1", "--initial-cluster=a=http://a:1"];

function returnOn({ deps }: Machine, freeBytes = PLENTY): Promise<Returned> {
  const { signal } = new AbortController();
  return returnToEtcd(configWith(...URLS), {
    ...deps,
    signal,
    freeBytes: async () => freeBytes,
    onProgress: () => undefined,
  });
}

type Command = Parameters<typeof InternalRaftRequest.create>[0];

function normal(command: Command): Pick<Entry, "type" | "data"> {
  const header = RequestHeader.create({ ID: 1n });
  return { type: 0, data: encode(InternalRaftRequest, InternalRaftRequest.create({ ...command, header })) };
}

const puts = Array.from({ length: PUTS }, (_, i) =>
  normal({ put: PutRequest.create({ key: `key ${i}`, value: Buffer.alloc(500, "value") }) }),
);
const version = (ver: string) => normal({ clusterVersionSet: ClusterVersionSetRequest.create({ ver }) });

/**
 * Creates a stopped member with these entries after the bootstrap entry. The last `UNKNOWN` are not known to be committed. Its
 * state store is still empty.
 */
async function stoppedMember(
  entries: readonly Pick<Entry, "type" | "data">[],
  uncommitted = UNKNOWN,
): Promise<Machine> {
  const machine = new Machine();
  const data = await machine.start(...URLS);
  for (const [place, { type, data: bytes }] of entries.entries()) {
    const index = place + 2;
    const hardState = { term: 2, vote: data.memberId, commit: Math.min(index, entries.length + 1 - uncommitted) };
    await data.wal.append({ entries: [{ type, term: 2, index, data: bytes }], hardState, mustSync: true });
  }
  await release(data);
  return machine;
}

let member: Machine;
beforeEach(async () => {
  member = await stoppedMember([version("3.5.0"), ...puts]);
});

async function startQuorate(machine: Machine) {
  const data = await machine.start(...URLS);
  const { hardState, entries, before } = data.restored;
  await release(data);
  return { term: hardState.term, vote: hardState.vote, last: entries.at(-1)?.index ?? before.index };
}

test("after a power failure at any operation, exactly one program starts, and the command can be repeated", async () => {
  const { vote } = await startQuorate(member.crash());
  const whole = { applied: 2 + PUTS - UNKNOWN, term: 2, vote, last: 2 + PUTS, revisions: PUTS - UNKNOWN };
  const seen = new Set<string>();
  for await (const { survivor } of member.powerFailures(2, returnOn)) {
    const names = await survivor.disk.list(MEMBER_DIR);
    if (await hasEtcdDatabase(survivor.disk, MEMBER_DIR)) {
      await expect(survivor.start(...URLS)).rejects.toThrow("/a holds the data of an etcd");
      expect(await startEtcd(survivor.disk, MEMBER_DIR)).toEqual(whole);
      seen.add(names.includes("state") ? "both" : "etcd");
    } else {
      const { term, last } = whole;
      expect(await startQuorate(survivor.crash())).toEqual({ term, vote, last });
      seen.add("quorate");
    }
    await returnOn(survivor);
    expect(await startEtcd(survivor.disk, MEMBER_DIR)).toEqual(whole);
    expect(await survivor.disk.list(MEMBER_DIR)).toEqual(["history", "quorate-before-return", "snap", "wal"]);
  }
  expect([...seen].sort()).toEqual(["both", "etcd", "quorate"]);
});

describe("refuses without a change", () => {
  async function refusal(machine: Machine, freeBytes?: number): Promise<string> {
    const error: unknown = await returnOn(machine, freeBytes).catch((reason: unknown) => reason);
    expect(await machine.disk.list(MEMBER_DIR)).not.toContain("state.new");
    if (!(error instanceof Error)) throw new Error("it was not refused");
    return error.message;
  }

  test("a directory without data, or with that of an etcd", async () => {
    expect(await refusal(new Machine())).toBe("there is no data of Quorate in /a");
    await returnOn(member);
    await member.disk.removeTree(`${MEMBER_DIR}/quorate-before-return`);
    expect(await refusal(member)).toBe("/a is a data directory of etcd already");
  });

  test("a removed member", async () => {
    const data = await member.start(...URLS);
    await release(data);
    const changes = [addition(0, memberRecord(5n)), removal(0, data.memberId)];
    const removed = await stoppedMember([version("3.5.0"), ...changes], 0);
    expect(await refusal(removed)).toContain("was removed from its cluster, so no etcd can continue with /a");
  });

  test("a cluster that no etcd with the same files can join", async () => {
    expect(await refusal(await stoppedMember(puts))).toContain("the cluster has not agreed on a version yet");
    const old = await stoppedMember([version("3.4.0"), ...puts]);
    expect(await refusal(old)).toContain("the cluster has version 3.4.0, and only etcd 3.5, 3.6, 3.7 can open");
  });

  test("a cluster with a replica or with an entry that adds one, until the replica is removed", async () => {
    const replica = { ...memberRecord(5n), name: "far", role: "replica" as const };
    const entries = [version("3.5.0"), addition(0, replica)];
    expect(await refusal(await stoppedMember(entries, 0))).toContain("remove or promote far");
    expect(await refusal(await stoppedMember(entries, 1))).toContain("entry 3 makes one");
    const { member } = await returnOn(await stoppedMember([...entries, removal(0, 5n)], 0));
    expect(member).toMatchObject({ appliedIndex: 4 });
  });

  test("a disk that is too full", async () => {
    expect(await refusal(member, 1 << 20)).toMatch(
      /^not enough disk space for \/a: 2 MiB are needed, and 1 MiB are free/,
    );
    expect((await startQuorate(member)).last).toBe(2 + PUTS);
  });

  test("a member whose log is elsewhere", async () => {
    await member.disk.rename(`${MEMBER_DIR}/wal`, `${MEMBER_DIR}/other`);
    expect(await refusal(member)).toContain("there is no log of a member in /a/member/wal: set the --wal-dir");
  });
});

test("replaces the empty database of an etcd that was started by mistake", async () => {
  await member.disk.remove(`${MEMBER_DIR}/snap/db`);
  await writeFile(member.disk, `${MEMBER_DIR}/snap/db`, await writtenFile(sourceOf({})));
  await returnOn(member);
  expect((await startEtcd(member.disk, MEMBER_DIR)).revisions).toBe(PUTS - UNKNOWN);
});

test("leaves the directory to etcd even if the cluster has no keys", async () => {
  const empty = await stoppedMember([version("3.6.0")], 0);
  await returnOn(empty);
  await expect(empty.start(...URLS)).rejects.toThrow("/a holds the data of an etcd");
});

test("leaves commands that only etcd knows in the log", async () => {
  const unknown = { type: 0 as const, data: Buffer.from([0xfa, 0xff, 0x03, 0x01, 0x01]) };
  const stopped = await stoppedMember([version("3.6.0"), ...puts, unknown, ...puts], 0);
  expect((await returnOn(stopped)).member).toMatchObject({ appliedIndex: 2 + PUTS, etcdVersion: "3.6" });
  const { applied, last } = await startEtcd(stopped.disk, MEMBER_DIR);
  expect({ applied, last }).toEqual({ applied: 2 + PUTS, last: 3 + 2 * PUTS });
});
