import { expect, test } from "vitest";
import { Transfer } from "./sim-transfer.ts";
import { World } from "./world.ts";

const INSTALL_MS = 42_000;

async function* file() {
  yield Buffer.alloc(1);
}

test.for([
  { link: "works", isCutAt: () => false, expected: "installed" },
  { link: "is cut meanwhile", isCutAt: (ms: number) => ms < 20_000, expected: "nothing moves" },
  { link: "loses the response", isCutAt: (ms: number) => Math.abs(ms - INSTALL_MS) < 100, expected: "nothing moves" },
])("a receiver installs a snapshot slowly, and the link $link", async ({ isCutAt, expected }) => {
  let outcome: unknown;
  const end = (result: unknown): void => {
    outcome = result;
    world.finish();
  };
  const world: World = new World((_, error) => end(error));
  const receiver = { name: "receiver", dead: false, heldUntil: 0 };
  const transfer = new Transfer({
    world,
    sender: { ...receiver, name: "sender" },
    receiver,
    there: () => 1,
    back: () => (isCutAt(world.now) ? undefined : 1),
    isOpen: () => true,
    file: file(),
    signal: new AbortController().signal,
    async deliver(chunks) {
      for await (const chunk of chunks) await world.delay(receiver, chunk.length * INSTALL_MS, "installs");
    },
  });
  world.schedule(undefined, 0, "begin", () => void transfer.run().then(() => end("installed"), end));
  world.schedule(undefined, 2 * INSTALL_MS, "patience", () => end("still waits"));
  await world.run();
  expect(String(outcome)).toContain(expected);
});
