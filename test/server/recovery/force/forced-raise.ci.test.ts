import { mkdirSync } from "node:fs";
import { expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { InternalRaftRequest, PutRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import { EntryDeaths } from "../../../../src/server/datadir/start/entry-deaths.ts";
import { type MemberData, release } from "../../../../src/server/datadir/start/member-data.ts";
import { writeRaiseMark } from "../../../../src/server/datadir/timeline/forced-raise.ts";
import { type ForceOrder, forceNewCluster } from "../../../../src/server/recovery/force/force-new-cluster.ts";
import { temporaryDirectory } from "../../../embed/fixtures.ts";
import { batch, range, state } from "../../../storage/wal-fixtures.ts";
import { effort } from "../../../support/effort.ts";
import { silent } from "../../../support/silent-logger.ts";
import { removal } from "../../datadir/etcd-directory.ts";
import { configWith, Machine, writeFile } from "../../datadir/machine.ts";
import { startData } from "../../datadir/start-data.ts";

const FLAGS = ["--initial-cluster=a=http://a:1,b=http://b:1,c=http://c:1", "--initial-advertise-peer-urls=http://a:1"];
const config = configWith(...FLAGS);
const KNOWN = 7e12;

function put(index: number): Entry {
  const request = { ID: BigInt(index), put: PutRequest.create({ key: `k${index}`, value: Buffer.alloc(2_000) }) };
  return { type: ENTRY_NORMAL, term: 3, index, data: encode(InternalRaftRequest, InternalRaftRequest.create(request)) };
}

/** Its log has two segments, with the revisions 2 to 7 in the entries 4 to 9. Nothing is applied, and entry 9 is not committed. */
async function stoppedMember(): Promise<Machine> {
  const machine = new Machine();
  const data = await machine.start(...FLAGS);
  for (const index of range(4, 9)) await data.wal.append(batch([put(index)], state(3, index - 1)));
  await release(data);
  return machine;
}

async function force(machine: Machine, order: ForceOrder = { knownRevision: KNOWN }): Promise<MemberData> {
  return await forceNewCluster(config, machine.deps, await machine.start(...FLAGS), order);
}

/** A member without --join asks for the flag after a torn write. */
function restart(machine: Machine): Promise<MemberData> {
  return machine.start(...FLAGS).catch((error: Error) => {
    if (!error.message.includes("incomplete write")) throw error;
    return machine.start(...FLAGS, "--force-new-cluster");
  });
}

function expectRaised({ ahead, machine: { mvcc }, restored }: MemberData, known = KNOWN): void {
  expect(ahead.cluster.members()).toHaveLength(1);
  expect(mvcc.currentRevision).toBeGreaterThanOrEqual(known + 1e9);
  expect(mvcc.compactRevision).toBe(mvcc.currentRevision);
  expect(mvcc.get("k9", mvcc.currentRevision)?.createRevision).toBe(7);
  // A member that got the former entries from this log would miss the raise.
  expect(restored.storedFrom).toBe(10);
}

test("after a power failure at any operation, the member is either unchanged, or alone with a raised revision", async () => {
  const outcomes = new Set<string>();
  for await (const { survivor, isDone } of (await stoppedMember()).powerFailures(effort(2, 6), force)) {
    const data = await restart(survivor);
    if (isDone || data.ahead.cluster.members().length < 3) {
      expectRaised(data);
      outcomes.add(data.forcedBehind ? "completed" : "complete");
    } else {
      expect([data.machine.mvcc.compactRevision, data.wal.firstIndex, data.wal.lastIndex]).toEqual([-1, 1, 9]);
      const again = await force(survivor.crash(), { keepsRevision: true });
      expect(again.machine.mvcc.compactRevision).toBe(-1);
      outcomes.add("unchanged");
    }
  }
  expect([...outcomes].sort()).toEqual(["complete", "completed", "unchanged"]);
});

test("after a power failure at any operation, a second start with the flag leaves the member alone with a raised revision", async () => {
  const byFlag = (machine: Machine) => machine.start(...FLAGS, "--force-new-cluster");
  for await (const { survivor, isDone } of (await stoppedMember()).powerFailures(effort(1, 3), byFlag)) {
    const plain = await survivor
      .crash()
      .start(...FLAGS)
      .catch((error: Error) => error);
    if (plain instanceof Error)
      expect([isDone, plain.message]).toEqual([false, expect.stringContaining("with --force-new-cluster again")]);
    else if (isDone) expectRaised(plain, 7);
    expectRaised(await byFlag(survivor), 7);
  }
});

test("a torn write is completed with the raise, also after a second power failure", async () => {
  const machine = await stoppedMember();
  const data = await machine.start(...FLAGS);
  const peer = data.ahead.cluster.members().find(({ id }) => id !== data.memberId)?.id ?? 0n;
  await writeRaiseMark(machine.disk, config, { historyId: "a", term: 1_003, formerEnd: 9, knownRevision: KNOWN });
  await data.wal.append({ ...batch([{ ...removal(10, peer), term: 1_003 }]), startsSegment: true });
  await release(data);
  for await (const { survivor } of machine.powerFailures(effort(1, 3), restart)) expectRaised(await restart(survivor));
});

test("a marker has no effect after a release that ignores it has led the cluster", async () => {
  const machine = await stoppedMember();
  const data = await force(machine, { keepsRevision: true });
  const timelineId = data.timeline.history?.id ?? "";
  await writeRaiseMark(machine.disk, config, {
    historyId: timelineId,
    term: 1_003,
    formerEnd: 9,
    knownRevision: KNOWN,
  });
  await data.wal.append(batch([], state(1_004, 11)));
  await release(data);
  expect((await restart(machine)).machine.mvcc.compactRevision).toBe(-1);
});

test("a revision without room for a raise and a damaged marker are refused", async () => {
  const machine = await stoppedMember();
  await expect(force(machine.crash(), { knownRevision: 2 ** 53 - 1 })).rejects.toThrow("too high to be raised");
  await writeFile(machine.disk, "/a/member/raising", "{");
  await expect(restart(machine)).rejects.toThrow("/a/member/raising is damaged");
});

test("an entry that ends each raise is reported, with a command that restores the survivor alone", async () => {
  const dataDir = temporaryDirectory();
  mkdirSync(`${dataDir}/member`);
  const reports: object[] = [];
  const log = { ...silent, error: (fields: object) => void reports.push(fields) };
  const openEntryDeaths = (data: MemberData) => {
    const original = data.machine.apply;
    const apply = (entry: Entry, ...rest: unknown[]): unknown => {
      if (entry.index === 9) throw new Error("fatal entry");
      return Reflect.apply(original, data.machine, [entry, ...rest]);
    };
    Object.assign(data.machine, { apply });
    return EntryDeaths.open({ ...config, dataDir }, data, log);
  };
  let machine = await stoppedMember();
  const deps = () => ({ ...machine.deps, openEntryDeaths });
  await expect(forceNewCluster(config, deps(), await machine.start(...FLAGS), {})).rejects.toThrow("fatal entry");
  for (let starts = 0; starts < 2; starts++) {
    machine = machine.crash();
    await expect(startData(config, deps())).rejects.toThrow("fatal entry");
  }
  const command = expect.stringMatching(/--before-entry=9 .*--initial-cluster=a=http:\/\/a:1$/);
  expect(reports).toMatchObject([{ deaths: 2, command }]);
});
