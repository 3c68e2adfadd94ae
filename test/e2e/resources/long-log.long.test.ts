/** Logs with more unapplied entries than fit into the heap. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { ConfChange, ConfChangeType } from "../../../proto/generated/raftpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { must } from "../../../raft/assert.ts";
import { ENTRY_CONF_CHANGE, ENTRY_NORMAL, type Proposal } from "../../../raft/types.ts";
import { encodeCommand } from "../../../src/server/state/entry.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { openWal } from "../../../storage/wal/wal-log.ts";
import { NOTHING_APPLIED, range } from "../../storage/wal-fixtures.ts";
import { type Cluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";

const ENTRIES = 800_000;
const BATCH = 10_000;
const LEARNER = 7n;
const FLAGS = ["--memory-limit=256MiB"];
const SLOW = { timeout: 400_000 };

/** All entries are small puts, except for one near the end, which adds a learner. So the last revision is ENTRIES. */
function proposalAt(position: number, learnerUrl: string): Proposal {
  if (position === ENTRIES - BATCH) {
    const context = Buffer.from(`{"id":${LEARNER},"peerURLs":["${learnerUrl}"],"isLearner":true}`);
    const change = ConfChange.create({ type: ConfChangeType.ConfChangeAddLearnerNode, nodeId: LEARNER, context });
    return { type: ENTRY_CONF_CHANGE, data: encode(ConfChange, change) };
  }
  const put = PutRequest.create({ key: `${position % 1_000}` });
  return { type: ENTRY_NORMAL, data: must(encodeCommand({ put }, BigInt(position), 100), "a put is small") };
}

/** Appends the entries in a new term to the log of a stopped member. */
async function lengthenLog({ dataDir }: MemberProcess, committed: number): Promise<void> {
  const opened = await openWal(nodeDisk, `${dataDir}/member/wal`, NOTHING_APPLIED, { segmentBytes: 64_000_000 });
  const { wal, hardState } = must(opened, "the member has a log");
  const [last, term] = [wal.lastIndex, hardState.term + 5];
  const learnerUrl = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  for (let end = BATCH; end <= ENTRIES; end += BATCH) {
    const entries = range(end - BATCH + 1, end).map((at) => ({
      term,
      index: last + at,
      ...proposalAt(at, learnerUrl),
    }));
    await wal.append({
      entries,
      hardState: { term, vote: 0n, commit: last + Math.min(end, committed) },
      mustSync: true,
    });
  }
  await wal.close();
}

async function expectCaughtUp(cluster: Cluster, member: MemberProcess): Promise<void> {
  const client = cluster.client(member);
  const hasDeath = () => cluster.members.some(({ running }) => !running);
  const isOver = async () => hasDeath() || (await client.range({ key: "0" })).header?.revision === ENTRIES;
  await expect.poll(isOver, { timeout: 300_000, interval: 500 }).toBe(true);
  for (const { running, log } of cluster.members) expect(running, log).toBe(true);
  expect((await client.unary(rpcs.ClusterMemberList, {})).members.map(({ ID }) => ID)).toContain(LEARNER);
  const peakKiB = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${member.pid}/status`, "utf8"))?.[1]);
  expect(peakKiB).toBeLessThan(256 << 10);
}

test("a member with a long log leads, and its follower catches up, both within their memory", SLOW, async () => {
  const cluster = await startForTest(2, FLAGS);
  const leader = await cluster.leader();
  await Promise.all(cluster.members.map((member) => member.kill("SIGKILL")));
  await lengthenLog(leader, ENTRIES - 5 * BATCH);
  for (const member of cluster.members) member.start();
  for (const member of cluster.members) await expectCaughtUp(cluster, member);
});

test("commands and a single member read a long log that is not known to be committed", SLOW, async () => {
  const cluster = await startForTest(1, FLAGS);
  const member = cluster.member(0);
  await member.kill("SIGTERM");
  await lengthenLog(member, 0);
  const printed = async (...words: string[]) => {
    const env = { NODE_OPTIONS: "--max-old-space-size=96" };
    const { code, stdout, stderr } = await run(quorate, [...words, member.dataDir], { env, timeoutMs: 300_000 });
    expect(code, stderr).toBe(0);
    return JSON.parse(stdout);
  };
  expect((await printed("inspect", "--json")).members[0].members).toHaveLength(2);
  expect(await printed("hashkv", "-w", "json")).toMatchObject({ hashRevision: ENTRIES });
  member.start();
  await expectCaughtUp(cluster, member);
});
