import { describe, expect, test } from "vitest";
import type { KeyEvent, KeyVersion, Mvcc } from "../../storage/mvcc/mvcc.ts";
import { createMvccRestore } from "../../storage/mvcc/restore.ts";
import { hashKv, restoreMvcc } from "../../storage/mvcc-walk.ts";
import { agree } from "../support/agree.ts";
import { rowsOf } from "../support/bolt-files.ts";
import { effort } from "../support/effort.ts";
import { createMemoryBackend, type MemoryBackend } from "../support/memory-backend.ts";
import { createRandom, type Random } from "../support/random.ts";
import {
  change,
  EMPTY_MODEL,
  keptRows,
  liveRows,
  type Model,
  type ModelRow,
  modelHashKv,
  type Op,
  storedKeyOf,
  storedValue,
} from "./mvcc-model.ts";

/**
 * Runs random changes, compactions in slices, flushes and crashes, and compares the store with a list of rows. All
 * reads are compared at every readable revision, during and after compactions.
 */
interface World {
  backend: MemoryBackend;
  mvcc: Mvcc;
  model: Model;
  /** The targets of the compactions that have neither finished nor been skipped, oldest first. */
  targets: number[];
  /** The model at the last flush, and the compaction that was pending then. */
  durable: { readonly model: Model; readonly pending: number | undefined };
}

const FEW = ["\x01", "a", "a\0", "ab", "b", "k", "k\xff", "l", "\x80", "\xff", "\xff\xff"];
const MANY = Array.from({ length: 900 }, (_, i) => `k${String(i).padStart(4, "0")}`);
const RANGE_ENDS = ["", "\0", "\x01", "a", "b", "k1", "k04", "l", "\xff"];

describe("G-2, G-3, G-4, P-4, D-1, D-2, TX-12, R-1, R-2, R-3, R-4, W-7, W-8, W-9, C-2, L-11, N-4: the store matches a model with", () => {
  test.each(effort([1, 2], [1, 2, 3, 4, 5, 6, 7, 8]))("few keys, much history (seed %i)", async (seed) => {
    await run(createRandom(seed), FEW, 300, 12);
  });

  test.each(effort([11], [11, 12, 13]))("many keys (seed %i)", async (seed) => {
    await run(createRandom(seed), MANY, effort(600, 1_200), 200);
  });
});

async function run(random: Random, keys: readonly string[], steps: number, checkEvery: number): Promise<void> {
  const backend = createMemoryBackend();
  const world: World = {
    backend,
    mvcc: createMvccRestore(backend).finish().mvcc,
    model: EMPTY_MODEL,
    targets: [],
    durable: { model: EMPTY_MODEL, pending: undefined },
  };
  for (let step = 1; step <= steps; step++) {
    await runStep(world, random, keys);
    if (step % checkEvery === 0) await check(world, random, keys);
  }
  while (!world.mvcc.compactSlice(1 + random.below(10)));
  await check(world, random, keys);
}

async function runStep(world: World, random: Random, keys: readonly string[]): Promise<void> {
  const { mvcc, model } = world;
  const drawn = random.below(100);
  if (drawn < 75) {
    applyChange(world, randomOps(random, keys));
  } else if (drawn < 79) {
    const room = model.revision - model.compactRevision;
    if (room === 0 || (room < 8 && !random.chance(0.1))) return;
    const target = model.compactRevision + 1 + random.below(room);
    mvcc.compact(target);
    world.targets.push(target);
    world.model = { ...model, compactRevision: target };
  } else if (drawn < 90) {
    if (world.targets.length > 1 && random.chance(0.1)) world.targets.shift();
    if (mvcc.compactSlice(1 + random.below(6), world.targets[0])) world.targets.shift();
  } else if (drawn < 96) {
    await world.backend.flush();
    world.durable = { model: world.model, pending: mvcc.pendingCompaction };
  } else {
    await crash(world);
  }
}

async function crash(world: World): Promise<void> {
  world.backend = world.backend.crash();
  const restored = await restoreMvcc(world.backend);
  world.mvcc = restored.mvcc;
  world.model = world.durable.model;
  world.targets = world.durable.pending === undefined ? [] : [world.durable.pending];
  expect(world.mvcc.pendingCompaction).toBe(world.durable.pending);
  const leased = liveRows(world.model, "\0", "\0", world.model.revision).filter(({ lease }) => lease !== 0n);
  expect(restored.leased).toEqual(new Map(leased.map(({ key, lease }) => [key, lease])));
}

function randomOps(random: Random, keys: readonly string[]): readonly Op[] {
  const ops: Op[] = [];
  for (let count = 1 + random.below(random.chance(0.2) ? 5 : 1); count > 0; count--) {
    const key = random.pick(keys);
    if (random.chance(0.7)) {
      const lease = random.chance(0.2) ? BigInt(random.below(3)) - 1n : 0n;
      ops.push({ kind: "put", key, value: random.chance(0.1) ? "" : `${random.below(1_000)}`, lease });
    } else {
      const end = random.chance(0.7) ? "" : random.pick(RANGE_ENDS);
      // Deleting all keys at once is a useful case, but should be rare.
      ops.push({ kind: "deleteRange", key, end: end === "\0" && random.chance(0.7) ? "" : end });
    }
  }
  return ops;
}

function applyChange(world: World, ops: readonly Op[]): void {
  const { mvcc } = world;
  const next = change(world.model, ops);
  const deleted: string[] = [];
  mvcc.beginChange();
  for (const op of ops) {
    if (op.kind === "put") mvcc.put(op.key, Buffer.from(op.value), op.lease);
    else deleted.push(...mvcc.deleteRange(op.key, op.end));
  }
  const { revision, events } = mvcc.endChange();
  expect(deleted).toEqual(events.filter(({ type }) => type === "delete").map(({ key }) => key));
  expect(revision).toBe(next.revision);
  expect(events.map(readEvent)).toEqual(next.rows.slice(world.model.rows.length).map(eventOf));
  world.model = next;
}

/** Copies an event, because it may create its parts only when they are read. */
function readEvent({ type, key, revision, kv }: KeyEvent): KeyEvent {
  return { type, key, revision, kv };
}

function eventOf({ type, key, main, sub, kv }: ModelRow): KeyEvent {
  return { type, key, revision: { main, sub }, kv };
}

function versionOf({ key, main, sub, createRevision, version }: ModelRow): KeyVersion {
  return { key, mod: { main, sub }, createRevision, version };
}

async function check(world: World, random: Random, keys: readonly string[]): Promise<void> {
  const { backend, mvcc, model } = world;
  expect(mvcc.currentRevision).toBe(model.revision);
  expect(mvcc.compactRevision).toBe(model.compactRevision);
  expect(mvcc.keyCount).toBe(liveRows(model, "\0", "\0", model.revision).length);
  const oldest = Math.max(model.compactRevision, 1);
  const stride = keys.length > 100 ? Math.max(1, Math.floor((model.revision - oldest) / 15)) : 1;
  for (let revision = oldest; revision <= model.revision; revision += stride) {
    checkReads(world, random, keys, revision);
    expect(await hashKv(backend, mvcc, revision, mvcc.compactRevision)).toBe(modelHashKv(model, revision));
  }
  checkHistory(world, random);
  if (mvcc.pendingCompaction === undefined) await checkRows(world);
}

function checkReads({ mvcc, model }: World, random: Random, keys: readonly string[], revision: number): void {
  const ranges: [string, string][] = [["\0", "\0"]];
  for (let i = 0; i < 4; i++) ranges.push([random.pick(keys), random.pick(RANGE_ENDS)]);
  for (const [key, end] of ranges) {
    const expected = liveRows(model, key, end, revision);
    const seen: KeyVersion[] = [];
    mvcc.visit(key, end, revision, ({ key: found, mod, createRevision, version }) => {
      return seen.push({ key: found, mod, createRevision, version }) > 0;
    });
    agree(seen, expected.map(versionOf));
    agree(mvcc.count(key, end, revision), expected.length);
    for (const [i, version] of seen.entries()) {
      agree(Buffer.compare(mvcc.value(version), (expected[i] as ModelRow).kv), 0);
    }
  }
  const key = random.pick(keys);
  const live = liveRows(model, key, "", revision)[0];
  agree(mvcc.get(key, revision), live && versionOf(live));
}

function checkHistory({ mvcc, model }: World, random: Random): void {
  const from = Math.max(model.compactRevision, 0);
  const events: KeyEvent[] = [];
  for (let next = from; next <= model.revision; ) {
    const maxRevisions = 1 + random.below(40);
    const slice = mvcc.history(next, model.revision, maxRevisions, 1 + random.below(3_000));
    expect(slice.next).toBeGreaterThan(next);
    expect(slice.next - next).toBeLessThanOrEqual(maxRevisions);
    agree(
      slice.events.filter(({ revision }) => revision.main >= slice.next),
      [],
    );
    events.push(...slice.events);
    next = slice.next;
  }
  // At exactly the compact revision, a row that was replaced in the same change may be missing.
  const kept = new Set(keptRows(model));
  const expected = model.rows.filter(({ main }) => main >= from);
  const seen = new Set(events.map(({ revision: { main, sub } }) => `${main}.${sub}`));
  const present = expected.filter((row) => kept.has(row) || seen.has(`${row.main}.${row.sub}`));
  expect(events.map(readEvent)).toEqual(present.map(eventOf));
  for (const row of present) {
    const before = liveRows(model, row.key, "", row.main - 1)[0];
    const isGone = row.main - 1 < model.compactRevision || (row.type === "put" && row.createRevision === row.main);
    agree(mvcc.previous(eventOf(row)), isGone ? undefined : before?.kv);
  }
  checkHistoryOfKeys({ mvcc, model }, random);
}

function checkHistoryOfKeys({ mvcc, model }: Pick<World, "mvcc" | "model">, random: Random): void {
  const from = Math.max(model.compactRevision, 0) + 1;
  for (const key of new Set(model.rows.map((row) => row.key))) {
    const events: KeyEvent[] = [];
    for (let next = from; next <= model.revision; ) {
      const maxRevisions = 1 + random.below(10);
      const slice = mvcc.historyOf(key, next, model.revision, maxRevisions, 1 + random.below(1_000));
      expect(slice.next).toBeGreaterThan(next);
      const mains = new Set(slice.events.map(({ revision }) => revision.main));
      expect(mains.size).toBeLessThanOrEqual(maxRevisions);
      for (const event of slice.events) events.push(event);
      next = slice.next;
    }
    const expected = model.rows.filter((row) => row.key === key && row.main >= from);
    expect(events.map(readEvent)).toEqual(expected.map(eventOf));
  }
}

async function checkRows({ backend, model }: World): Promise<void> {
  const rows = await rowsOf(backend.snapshot(), "key");
  const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
  const expected = keptRows(model).map((row) => `${storedKeyOf(row)} ${hex(storedValue(row))}`);
  expect(rows.map(([key, value]) => `${key} ${hex(value)}`)).toEqual(expected);
}
