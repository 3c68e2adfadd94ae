import { expect, test } from "vitest";
import { deliver } from "./cluster.ts";
import { run } from "./interpreter.ts";
import { Session } from "./session.ts";

const ENTRIES = 12;
const HEARTBEATS_PER_ENTRY = 5;

test.each([
  ["from memory", [], []],
  ["from the disk", ["trim n1"], []],
  ["while other messages are lost", [], ["unreachable n1 n2"]],
])("each large entry crosses a slow link once: %s", (_, before, meanwhile) => {
  const session = new Session();
  const { cluster } = session;
  const play = (...lines: string[]) => {
    for (const line of lines) run(session, line);
  };
  play(
    "cluster 1 learners=1 maxInflight=4 maxMessageBytes=5000 maxInflightBytes=100000",
    "silent",
    "elect n1",
    "cut n2",
  );
  for (let i = 0; i < ENTRIES; i++) play(`propose n1 ${String(i).padEnd(4_000, "x")}`);
  play("unreachable n1 n2", ...before, "heal");

  let crossed = 0;
  /** Delivers the waiting appends in order, up to the first with an entry. */
  const carryOneEntry = () => {
    for (const message of cluster.network.filter((each) => each.type === "MsgApp")) {
      cluster.network.splice(cluster.network.indexOf(message), 1);
      deliver(cluster, message);
      crossed += message.entries.length;
      if (message.entries.length > 0) return;
    }
  };
  for (let step = 0; step < 4 * ENTRIES; step++) {
    for (let i = 0; i < HEARTBEATS_PER_ENTRY; i++) play("tick n1", "deliver n2 MsgHeartbeat", "deliver n1");
    carryOneEntry();
    play(...meanwhile);
  }
  play(`expect commit n2 ${ENTRIES + 1}`);
  expect(crossed).toBe(ENTRIES);
});
