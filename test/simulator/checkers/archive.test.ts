import { expect, test } from "vitest";
import { Counter } from "../collections.ts";
import type { Life } from "../member-life.ts";
import { Random } from "../random.ts";
import { wallClockOf } from "../sim-env.ts";
import { ArchiveChecker } from "./archive.ts";
import { FakeCluster, messages } from "./fake-cluster.ts";

const RETENTION_MS = 10_000;
const NEEDED = "which a point in time within the retention needs";

interface Pruning {
  /** The clock of the member that prunes, compared with those of the two others. */
  readonly aheadMs?: number;
  /** The error of the time in the name of the base that stays. */
  readonly nameAheadMs?: number;
  /** The true time between the upload of that base and the removal of the base before it. */
  readonly afterMs: number;
  readonly faults?: readonly string[];
}

async function violationsOf({ aheadMs = 0, nameAheadMs = 0, afterMs, faults = [] }: Pruning): Promise<string> {
  const { history } = new FakeCluster();
  const world = { now: 100_000 };
  const clocks = [aheadMs, 0, 0].map((wallOffsetMs) => ({ rate: 1, wallOffsetMs }));
  const plan = { drift: 0, faults, archive: { retentionMs: RETENTION_MS } };
  const deps = { plan, world, history, clocks: () => clocks, random: new Random("1"), counts: new Counter() };
  const checker = new ArchiveChecker(deps as unknown as ConstructorParameters<typeof ArchiveChecker>[0], new Counter());
  const { onPut, onRemove } = checker.eventsOf({ name: "m1.1" } as Life);
  const upload = async (wallOffsetMs: number): Promise<string> => {
    const time = new Date(wallClockOf(world, { rate: 1, wallOffsetMs })).toISOString().replace(/[-:]/g, "");
    const path = `6fa408662b8b7d8f/base/0000000000000001-r1-${time}-f393518f.db.gz`;
    await onPut?.(path, Buffer.alloc(0));
    checker.archive.stored.objects.set(path, Buffer.alloc(0));
    return path;
  };
  const first = await upload(0);
  world.now += 60_000;
  await upload(nameAheadMs);
  world.now += afterMs;
  onRemove?.(first);
  return messages(history);
}

test("a member whose clock is behind may prune by the time of the others", async () => {
  expect(await violationsOf({ aheadMs: -4_000, afterMs: RETENTION_MS })).toBe("");
});

test.each<[string, Pruning]>([
  ["the clocks agree", { afterMs: RETENTION_MS - 1 }],
  ["its clock is ahead", { aheadMs: 4_000, afterMs: RETENTION_MS - 1 }],
  ["its clock has jumped", { aheadMs: 3_600_000, afterMs: RETENTION_MS - 1, faults: ["clockJump"] }],
  ["the next base has too early a time", { nameAheadMs: -4_000, afterMs: RETENTION_MS - 1 }],
  ["the next base is recent by every wall clock", { nameAheadMs: 4_000, afterMs: RETENTION_MS }],
])("a member must not prune early if %s", async (_name, pruning) => {
  expect(await violationsOf(pruning)).toContain(NEEDED);
});
