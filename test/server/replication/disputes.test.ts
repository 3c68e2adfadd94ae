import { expect, test } from "vitest";
import { createRaft, disputedIndex, type Raft, step, takeReady } from "../../../raft/raft.ts";
import type { Entry, Message } from "../../../raft/types.ts";
import { QuietLog } from "../../../src/platform/logging/quiet-log.ts";
import { msgAppDecoder, msgAppEncoder } from "../../../src/server/peer/msgapp-frames.ts";
import { Disputes } from "../../../src/server/replication/disputes.ts";
import { digestAfter, digestOf, readDigest } from "../../../storage/wal/wal-digest.ts";
import { newRaft } from "../../raft/setup.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";

/** "2a 3" is the command a in term 2, and an empty entry of term 3. */
const logOf = (text: string): Entry[] =>
  text
    .split(" ")
    .map((word, at) => ({ type: 0, index: at + 1, term: Number(word[0]), data: Buffer.from(word.slice(1)) }));
const digestAt = (text: string, index: number) => digestAfter(undefined, logOf(text).slice(0, index));
const FROM_PEER = { from: 2n, to: 1n, term: 5 };
const NO_BYTES = new Uint8Array(0);

/** Its committed entries have left the memory. */
function member(text: string, commit: number, isBehind = false): Raft {
  const raft = createRaft(
    { ...newRaft({}).config, digestOf },
    {
      hardState: { term: 5, vote: 0n, commit },
      confState: { voters: [1n, 2n, 3n], learners: [] },
      applied: commit,
      before: { index: 0, term: 0 },
      entries: logOf(text),
      storedFrom: 1,
      isBehind,
    },
  );
  step(raft, { kind: "trim", index: commit });
  return raft;
}

function append(text: string, index: number, through?: number): Message {
  const log = logOf(text);
  const previous = { index, logTerm: log[index - 1]?.term ?? 0, digest: digestAt(text, index) };
  return { ...FROM_PEER, ...previous, type: "MsgApp", entries: log.slice(index, through), commit: 0 };
}

test.each([
  ["the same log", "2a 2b", 2, "2a 2b 5c", 2, 0],
  ["an ordinary conflict", "2a 2b", 1, "2a 5c", 1, 0],
  ["other bootstrap entries", "1a", 1, "1b 5", 1, 0],
  ["another committed entry", "2a 2b", 2, "2a 2x 5c", 2, 2],
  ["another uncommitted entry", "2a 2b", 1, "2a 2x 5c", 2, 2],
  ["another entry before equal empty ones", "2a 2b 3 4", 4, "2a 2x 3 4 5", 4, 4],
  ["another entry that has left the memory", "2a 2b 3", 3, "2a 2x 3 5", 1, 3],
  ["another committed term", "2a 3", 2, "2a 4 5", 2, 2],
  ["a leader that was rolled back with its memory", "5a 5b 5c", 1, "5a 5x", 1, 2],
])("an append with %s", (_, own, commit, other, previous, disputed) => {
  expect(disputedIndex(member(own, commit), append(other, previous))).toBe(disputed);
});

test.each<Message>([
  { ...FROM_PEER, type: "MsgVote", index: 2, logTerm: 2, transfer: false },
  { ...FROM_PEER, type: "MsgVoteResp", commit: 2, logTerm: 2, reject: false },
  { ...FROM_PEER, type: "MsgHeartbeat", commit: 2, context: NO_BYTES },
  { ...FROM_PEER, type: "MsgReadIndexResp", index: 2, id: NO_BYTES },
])("$type is disputed only with another digest", (message) => {
  const digests = [undefined, digestAt("2a 2b", 2), digestAt("2a 2x", 2)];
  expect(digests.map((digest) => disputedIndex(member("2a 2b", 2), { ...message, digest }))).toEqual([0, 0, 2]);
});

test("a leader does not count the acknowledgement of another branch", () => {
  const follower = member("5a 5b", 2);
  step(follower, { kind: "message", message: append("5a", 1) });
  const ack = takeReady(follower)?.messages[0] as Message;
  const disputed = ["5a 5b", "5a 5x", "5a"].map((log) => disputedIndex({ ...member(log, 1), role: "leader" }, ack));
  expect(disputed).toEqual([0, 2, 2]);
});

test("a read waits until the leader has shown that it has the committed entries", () => {
  const { refuses } = new Disputes(member("2a 2b", 2), new QuietLog(new FakeEnv(), silent));
  const read: Message = { ...FROM_PEER, type: "MsgReadIndexResp", index: 1, id: NO_BYTES };
  expect([read, append("2a 2b", 2), read].map(refuses)).toEqual([true, false, false]);
});

test("a member that is behind campaigns only after it has got entries", () => {
  const raft = member("2a", 1, true);
  const roles = [append("2a", 1), append("2a 5", 1)].map((message) => {
    step(raft, { kind: "message", message });
    step(raft, { kind: "campaign" });
    return raft.role;
  });
  expect(roles).toEqual(["follower", "precandidate"]);
});

test("continuations on a stream keep their digests", () => {
  const sent = [1, 2, 3, 4].map((index) => append("5 5a 5 5b 5c", index, index + 1));
  const received: Message[] = [];
  msgAppDecoder(1 << 20, 2n, 1n).push(msgAppEncoder().encode(sent), received);
  expect(received).toEqual(sent);
});

test("the digest on disk is that of the last command, unless it was cut off", async () => {
  const log = logOf("2a 2b 3 4");
  const from = (first: number) => ({
    read: async (at: number) => (at < first ? undefined : { prevTerm: 2, entries: log.slice(at - 1, at) }),
  });
  expect([await readDigest(from(2), 4), await readDigest(from(3), 4)]).toEqual([digestAt("2a 2b", 2), undefined]);
});
