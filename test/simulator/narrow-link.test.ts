import { expect, test } from "vitest";
import { type LinkLimits, NarrowLink } from "./narrow-link.ts";
import { World } from "./world.ts";

type Write = readonly [at: number, stream: string, bytes: number];

/** Returns what happens to each write, and when. */
async function fatesOf(limits: LinkLimits, writes: readonly Write[], repairedAt = 60_000): Promise<string[]> {
  const fates: string[] = [];
  const world = new World((_owner, error) => fates.push(String(error)));
  const link = new NarrowLink(world, limits);
  writes.forEach(([at, stream, bytes], position) => {
    const note = (fate: string) => () => {
      fates[position] = `${fate} at ${world.now}`;
    };
    const load = { bytes, onPassed: note("passed"), onLost: note("lost") };
    world.schedule(undefined, at, "write", () => link.send(load, stream));
  });
  world.schedule(undefined, repairedAt, "repair", () => link.drain());
  await world.run();
  return fates;
}

const BEHIND_A_LARGE_WRITE: readonly Write[] = [
  [0, "entries", 15_000],
  [1, "entries", 100],
  [1, "heartbeats", 100],
];

test("streams share the bandwidth packet by packet", async () => {
  const fates = await fatesOf({ bitsPerSecond: 800_000 }, BEHIND_A_LARGE_WRITE);
  expect(fates).toEqual(["passed at 151", "passed at 152", "passed at 16"]);
});

test("a write that is too large blocks only its stream, until the connection breaks", async () => {
  const fates = await fatesOf({ largestBytes: 1_400 }, [...BEHIND_A_LARGE_WRITE, [6_000, "entries", 100]]);
  expect(fates).toEqual(["lost at 5000", "lost at 5000", "passed at 1", "passed at 6000"]);
});

test("a stuck stream continues when the link is repaired", async () => {
  const fates = await fatesOf({ largestBytes: 1_400 }, BEHIND_A_LARGE_WRITE, 300);
  expect(fates).toEqual(["passed at 300", "passed at 300", "passed at 1"]);
});

test("small messages of one moment add up", async () => {
  const write: Write = [0, "entries", 800];
  expect(await fatesOf({ largestBytes: 1_400 }, [write, write])).toEqual(["passed at 0", "lost at 5000"]);
});
