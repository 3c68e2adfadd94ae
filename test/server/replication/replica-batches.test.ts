import { expect, test } from "vitest";
import type { Raft } from "../../../raft/state.ts";
import type { Message } from "../../../raft/types.ts";
import { ReplicaBatches } from "../../../src/server/replication/replica-batches.ts";
import { FakeEnv } from "../../support/fake-env.ts";

function setUp() {
  const env = new FakeEnv();
  const progress = { id: 2n, state: "replicate", awaited: 0 };
  const leadership = { progress: [progress], pendingConfIndex: 0 };
  const sent: string[] = [];
  const textOf = (message: Message): string =>
    message.type === "MsgApp" ? `${message.index}+${message.entries.length} commit ${message.commit}` : message.type;
  const batches = new ReplicaBatches(env, { leadership } as unknown as Raft, (all) => sent.push(...all.map(textOf)));
  const append = (index: number, count: number, commit: number, { term = 1, bytes = 10 } = {}): void => {
    const entries = Array.from({ length: count }, () => ({ data: Buffer.alloc(bytes) }));
    batches.send({ type: "MsgApp", to: 2n, term, index, entries, commit } as unknown as Message);
  };
  return { env, progress, leadership, sent, batches, append };
}

test("the entries and commits of 10 ms become one message", async () => {
  const { env, sent, append } = setUp();
  append(5, 1, 5);
  await env.advance(9);
  append(6, 2, 6);
  append(8, 0, 8);
  await env.advance(1);
  expect(sent).toEqual(["5+3 commit 8"]);
});

test("a repetition and another term begin a new message, and no other message overtakes", () => {
  const { sent, batches, append } = setUp();
  append(5, 2, 5);
  append(5, 1, 5);
  append(6, 1, 5, { term: 2 });
  batches.send({ type: "MsgReadIndexResp", to: 2n } as Message);
  expect(sent).toEqual(["5+2 commit 5", "5+1 commit 5", "6+1 commit 5", "MsgReadIndexResp"]);
});

test.each(["a client's write", "a membership change"])(
  "nothing waits until the replica knows the commit of %s",
  (what) => {
    const { progress, leadership, sent, append } = setUp();
    if (what.includes("client")) progress.awaited = 6;
    else leadership.pendingConfIndex = 6;
    append(5, 1, 5);
    append(6, 0, 6);
    append(6, 1, 6);
    expect(sent).toEqual(["5+1 commit 5", "6+0 commit 6"]);
  },
);

test("large entries and probes do not wait", () => {
  const { progress, sent, append } = setUp();
  append(5, 1, 5, { bytes: 100_000 });
  progress.state = "probe";
  append(6, 1, 5);
  expect(sent).toEqual(["5+1 commit 5", "6+1 commit 5"]);
});
