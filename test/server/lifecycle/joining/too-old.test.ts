/** A process with --join whose release is too old for a rolling upgrade. It is m1, and leads. */
import { describe, expect, test } from "vitest";
import { Channel } from "../../../../src/server/lifecycle/joining/channel.ts";
import { handleJoin, type JoinContext } from "../../../../src/server/lifecycle/joining/join-handler.ts";
import type { JoinRequest, Presence, View } from "../../../../src/server/lifecycle/joining/messages.ts";
import { isTooOld } from "../../../../src/server/lifecycle/joining/presences.ts";
import { whoPreventsReplicas } from "../../../../src/server/lifecycle/sites/replica-support.ts";
import { setVoters } from "../../../../src/tools/cli/members/set-voters.ts";
import { recover } from "../../../../src/tools/cli/repair/force/force-command.ts";
import { FakeEnv } from "../../../support/fake-env.ts";

const ADVICE = /m1 runs a release of Quorate that is too old: a rolling upgrade skips no release/;
const urls = ["http://m1:2380"];
const records = [
  { id: "1", name: "m1", urls, role: "voter" as const },
  { id: "2", name: "m2", urls: [], role: "voter" as const },
];

/** Each release sends the fields of the one before it, and adds some. */
const VIEW: View = { clusterId: "c", memberId: "1", leaderId: "1", records, surplus: [], lastTerm: 2, lastIndex: 9 };
const OF_0_4: Presence = { processId: "p", name: "m1", urls, founders: urls, phase: "running", view: VIEW };
const OF_0_5 = { ...OF_0_4, orders: 0, view: { ...VIEW, revision: 5 } };
const OF_0_6 = { ...OF_0_5, hasReplicaFlag: false, view: { ...OF_0_5.view, commitIndex: 9 } };
const OF_0_7 = { ...OF_0_6, view: { ...OF_0_6.view, appliedIndex: 9, ranksByRevision: true } };

/** Returns a channel to the process, and the orders that the process has received. */
function meet(presence: Presence) {
  const env = new FakeEnv();
  const orders: JoinRequest[] = [];
  const askPeer = async (_url: string, _path: string, _timeoutMs: number, sent: Buffer = Buffer.alloc(0)) => {
    const { status, body } = await channel.answer(sent, async (request) => {
      if (request.force || request.voters) orders.push(request);
      return { from: presence };
    });
    return { status, headers: {}, body: body as Buffer };
  };
  const channel: Channel = new Channel({ env, askPeer, joinToken: "token" }, () => undefined);
  const replicator = {
    env,
    config: { name: "m2", electionMs: 1_000, maxLearners: 1 },
    reads: { barrier: async () => undefined },
    reroute: () => undefined,
  };
  const membership = { isAwaited: () => false, maxLearners: 1 };
  const context = {
    replicator,
    channel,
    membership,
    ownView: () => ({ ...OF_0_7.view, memberId: "2" }),
  } as unknown as JoinContext;
  return { context, command: { env, channel, urls, say: () => undefined }, orders };
}

test("0.7.0 is not too old, whether it runs or not", async () => {
  expect([OF_0_7, { ...OF_0_7, view: undefined }].filter(isTooOld)).toEqual([]);
  expect(await whoPreventsReplicas(meet(OF_0_7).context)).toBeUndefined();
});

describe.for([
  ["0.4.0", OF_0_4],
  ["0.5.0", OF_0_5],
  ["0.6.0", OF_0_6],
] as const)("a member of %s", ([, presence]) => {
  test("prevents replicas", async () => {
    expect(await whoPreventsReplicas(meet(presence).context)).toMatch(ADVICE);
  });

  test("gets no record", async () => {
    const applicant = { ...presence, application: { memberId: "1", mayReplace: false } };
    const verdict = await handleJoin(meet(applicant).context, new Set(), applicant);
    expect(verdict).toEqual({ refusal: expect.stringMatching(ADVICE) });
  });

  test("gets no order of set-voters or force-new-cluster", async () => {
    const { command, orders } = meet(presence);
    await expect(setVoters({ ...command, names: ["m1"] })).rejects.toThrow(ADVICE);
    await expect(recover({ ...command, isLossConfirmed: true })).rejects.toThrow(ADVICE);
    expect(orders).toEqual([]);
  });
});
