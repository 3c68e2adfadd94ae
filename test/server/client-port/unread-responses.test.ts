import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { claimBudget, overBudget } from "../../../src/api/response-budget.ts";
import { UnreadResponses } from "../../../src/server/client-port/unread-responses.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";

const MIB = 2 ** 20;

/** Has room for four responses of 1 MiB, one for each connection. */
function member() {
  const env = new FakeEnv();
  const unread = new UnreadResponses(env, silent, () => 4 * MIB);
  const sent: string[] = [];
  const closed: string[] = [];
  const connect = (name: string, ping?: () => void) => {
    const budget = unread.open(
      name,
      () => {
        closed.push(name);
        budget.count(-MIB);
      },
      ping,
    );
    const send = async (signal = new AbortController().signal): Promise<void> => {
      await claimBudget({ budget, signal }, MIB);
      budget.count(MIB);
      sent.push(name);
    };
    return { budget, send };
  };
  return { env, sent, closed, connect };
}

test("a connection that does not read delays only its own large responses, which fail after a minute", async () => {
  const { env, sent, closed, connect } = member();
  const [slow, other] = [connect("slow"), connect("other")];
  const gone = new AbortController();
  const results = Promise.allSettled([slow.send(), slow.send(gone.signal), slow.send(), other.send()]);
  await env.settle();
  expect(sent).toEqual(["slow", "other"]);
  expect(slow.budget.claim(100)).toBe(true);
  gone.abort("gone");
  await env.advance(60_000);
  expect(await results).toMatchObject([{}, { reason: "gone" }, { reason: overBudget }, {}]);
  expect(closed).toEqual([]);
});

test("connections take turns when the room is full", async () => {
  const { env, sent, connect } = member();
  const clients = new Map([..."abcdef"].map((name) => [name, connect(name)]));
  for (const { send } of [...clients.values(), ...clients.values()]) void send();
  // As in Node, the promises of this turn settle before the next turn.
  await setImmediate();
  for (let read = 0; read <= 8; read++) {
    await env.settle();
    expect(sent.length).toBe(4 + read);
    clients.get(sent[read] as string)?.budget.count(-MIB);
  }
  expect(sent.join("")).toBe("abcdefabcdef");
});

test("stalled connections are closed only when others wait, and one that reads stays", async () => {
  const { env, sent, closed, connect } = member();
  const reading = connect("reading");
  for (const { send } of [...[..."abc"].map((name) => connect(name)), reading]) void send();
  await env.advance(10_000);
  expect(closed).toEqual([]);
  for (const bytes of [-MIB / 2, MIB / 2]) reading.budget.count(bytes);
  void connect("late").send();
  await env.advance(1_000);
  expect([closed, sent.at(-1)]).toEqual([["c"], "late"]);
});

test("a connection that answers pings overtakes 200 that froze while they waited, and those keep their place", async () => {
  const { env, sent, closed, connect } = member();
  let isFrozen = false;
  const many = Array.from({ length: 200 }, (_, i) => {
    const client = connect(`${i}`, () => env.nextTurn(() => isFrozen || client.budget.answered()));
    return client;
  });
  const sound = connect("sound", () => env.nextTurn(sound.budget.answered));
  for (const { send } of [...many, sound]) void send();
  await env.advance(1_000);
  isFrozen = true;
  await env.advance(4_000);
  expect(sent.slice(4)).toEqual(["sound"]);
  expect(closed).toEqual(["2", "3"]);
  many[100]?.budget.answered();
  await env.settle();
  expect(sent.slice(4)).toEqual(["sound", "100"]);
});

test("a slow connection whose ping waits behind its responses stays open, and gets its next turn", async () => {
  const { env, sent, closed, connect } = member();
  const slow = connect("slow", () => undefined);
  for (const { send } of [slow, connect("a"), connect("b"), connect("c"), connect("d"), slow]) void send();
  for (let second = 0; second < 16; second++) {
    await env.advance(1_000);
    slow.budget.count(-MIB / 16);
  }
  expect(closed).not.toContain("slow");
  expect(sent.filter((name) => name === "slow").length).toBe(2);
});
