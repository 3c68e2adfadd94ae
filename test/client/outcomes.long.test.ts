import { expect, test } from "vitest";
import { Code, errors } from "../../src/api/errors.ts";
import { connect, get, isMissing, put } from "../../src/client/exports.ts";
import { mayBeCarriedOut } from "../../src/client/request-error.ts";
import { ownCluster } from "./clusters.ts";
import { type Reaction, scriptedMember } from "./scripted-member.ts";

const { code, message } = errors.stopped;

test.each<[string, Reaction]>([
  ["refuses before it starts the call", { code, message, trailers: { "quorate-refused": "true" } }],
  ["refuses the stream", "refuseStream"],
  ["has no leader", errors.noLeader],
  ["drops the proposal", { code: Code.Unknown, message: "raft proposal dropped" }],
])("a put is sent again if the member %s", async (_, reaction) => {
  await using member = await scriptedMember((earlier) => (earlier < 3 ? reaction : "answer"));
  await using db = connect({ endpoints: member.address, timeoutMs: 60_000 });
  await db.put("a", "1");
  expect(member.calls).toBe(4);
});

test.each<[string, Reaction, RegExp]>([
  ["only says that it has stopped", errors.stopped, /^etcdserver: server stopped$/],
  ["times out", errors.timeout, /^etcdserver: request timed out$/],
  ["closes the connection", "disconnect", /^no answer from 127.0.0.1:\d+: /],
])("a put is not sent again if the member %s", async (_, reaction, text) => {
  await using member = await scriptedMember((earlier) => (earlier === 0 ? reaction : "answer"));
  await using db = connect({ endpoints: member.address, timeoutMs: 60_000 });
  await expect(db.put("a", "1")).rejects.toMatchObject({ message: expect.stringMatching(text), mayBeApplied: true });
  expect(member.calls).toBe(1);
});

test.each([
  [Code.Unavailable, "No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.1:1", false],
  [Code.DeadlineExceeded, "Deadline exceeded after 1.000s,Waiting for LB pick", false],
  [Code.DeadlineExceeded, "Deadline exceeded after 1.000s,LB pick: 0.001s,remote_addr=127.0.0.1:1", true],
  [Code.Unavailable, "Connection dropped", true],
])("after status %i of grpc-js with %j, a request may be carried out: %s", (code, details, expected) => {
  expect(mayBeCarriedOut({ code, details })).toBe(expected);
});

test("a timeout names the member, and only writes may be applied", async () => {
  await using member = await scriptedMember((earlier) => (earlier === 0 ? "answer" : "silence"));
  await using db = connect({ endpoints: member.address, timeoutMs: 300 });
  await db.get("a", { timeoutMs: 60_000 });
  const asked = db.transaction().if(isMissing("a"));
  const reads = [
    db.get("a"),
    db.count({ prefix: "" }),
    asked.do(get("a")).commit(),
    db.cluster.alarms(),
    db.access.users(),
  ];
  const writes = [db.put("a", "1"), db.delete("a"), asked.do(get("a"), put("b", "1")).commit()];
  const failure = { code: "DeadlineExceeded", message: `no answer from ${member.address} within 300 ms` };
  expect(await Promise.allSettled([...reads, ...writes])).toMatchObject([
    ...reads.map(() => ({ reason: { ...failure, mayBeApplied: false } })),
    ...writes.map(() => ({ reason: { ...failure, mayBeApplied: true } })),
  ]);
  expect(await db.cluster.status()).toMatchObject([{ error: { ...failure, mayBeApplied: false } }]);
  await expect(db.get("a", { timeoutMs: Number.NaN })).rejects.toThrow("timeoutMs must be a number");
});

test("a timeout after a refusal for lack of a leader says so, unless a write may be applied", async () => {
  await using member = await scriptedMember((earlier) => (earlier % 2 === 0 ? errors.noLeader : "silence"));
  await using db = connect({ endpoints: member.address, timeoutMs: 3_000 });
  await expect(db.get("a")).rejects.toMatchObject({ reason: "noLeader", mayBeApplied: false });
  await expect(db.put("a", "1")).rejects.toMatchObject({ code: "DeadlineExceeded", mayBeApplied: true });
});

test("a stopping member refuses a put that waits for a leader", async () => {
  const cluster = await ownCluster(2);
  const [member] = await cluster.followers();
  if (member === undefined) throw new Error("no follower");
  await using db = connect({ endpoints: member.endpoint, timeoutMs: 60_000 });
  await (await cluster.leader()).kill();
  await expect.poll(() => db.cluster.status(), { timeout: 30_000 }).toMatchObject([{ leader: 0n }]);
  const putting = db.put("a", "1", { timeoutMs: 2_500 }).catch((error: unknown) => error);
  // The member answers in order, so it has the put now.
  await db.get("a", { mayBeStale: true });
  await member.kill("SIGTERM");
  expect(await putting).toMatchObject({ name: "RequestError", mayBeApplied: false });
});

test("transact commits only once if its function has caught the error of an outdated read", async () => {
  let [ranges, commits] = [0, 0];
  await using member = await scriptedMember((_, path) => {
    if (path.endsWith("Range")) return ranges++ === 0 ? errors.compacted : "answer";
    commits++;
    return errors.timeout;
  });
  await using db = connect({ endpoints: member.address, timeoutMs: 60_000 });
  const done = db.transact(async (draft) => {
    await draft.get("x").catch(() => undefined);
    draft.put("y", "1");
  });
  await expect(done).rejects.toMatchObject({ mayBeApplied: true });
  expect([ranges, commits]).toEqual([2, 1]);
});
