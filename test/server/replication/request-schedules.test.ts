/** Orders of events in which a mistake would execute a command twice, or answer a read too early. */
import { expect, test } from "vitest";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { DEFAULT_LIMITS as limits } from "../../../src/server/config/limits.ts";
import { Proposals } from "../../../src/server/replication/proposals.ts";
import { Reads } from "../../../src/server/replication/reads.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { track } from "../member/fakes.ts";

const OPTIONS = {
  memberId: 1n,
  maxRequestBytes: 1_000,
  requestTimeoutMs: 7_000,
  electionMs: 1_000,
  limits,
  observer: new Observer(),
};

test("a proposal is repeated only after the first entry of a later term", () => {
  const proposals = new Proposals(new FakeEnv(), OPTIONS, () => undefined);
  const submittedIn = (term: number) => proposals.takeHeld(1_000, { role: "follower", term, leader: 2n }, true).length;
  const unexpected = () => expect.unreachable("the proposal has ended");
  proposals.propose({ put: PutRequest.create({ key: "k" }) }, PATIENT, { succeed: unexpected, fail: unexpected });
  expect(submittedIn(2)).toBe(1);
  proposals.leaderEntryApplied(2);
  expect(submittedIn(2), "repeated in its own term").toBe(0);
  expect(submittedIn(3), "repeated while the next leader may commit it").toBe(0);
  proposals.leaderEntryApplied(3);
  expect(submittedIn(3)).toBe(1);
});

test("a read waits even if only one entry is not applied", async () => {
  const env = new FakeEnv();
  const asked: Uint8Array[] = [];
  let applied = 10;
  const reads = new Reads(
    env,
    OPTIONS,
    (id) => asked.push(id),
    () => applied,
  );
  const read = track(reads.barrier(PATIENT).then(() => "served"));
  await env.settle();
  reads.points(asked.map((id) => ({ id, index: 11 })));
  await env.settle();
  expect(read.state).toBe("waiting");
  reads.applied(++applied);
  await env.settle();
  expect(read.state).toBe("served");
});
