import type { DiskOperation, MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { Counter } from "./collections.ts";
import type { Random } from "./random.ts";
import type { SimStores } from "./sim-store.ts";
import type { Owner, World } from "./world.ts";

/** The current faults of a machine's disk. */
export interface DiskState {
  /** The mean time of a sync. Other operations take a tenth of it. */
  readonly syncMs: number;
  /** The mean time of a flush of the state store. */
  readonly storeFlushMs: number;
  slowFactor: number;
  /** No operation ends before this simulated time. */
  stalledUntil: number;
  /** There is no space for new files and for zeros. Allocated blocks can be written. */
  full: boolean;
  /** No file of the state store can grow either, because it allocates no space in advance. */
  fullForStore: boolean;
  /** The next sync of a file fails, and so do all later ones. */
  failSync: boolean;
  failStoreFlush: boolean;
  /** The additional time of a flush of the state store. A start then has to read more of the log. */
  storeDelayMs: number;
  /** No flush of the state store ends. */
  storeHangs: boolean;
  /** The machine crashes before it executes this operation. Those of state stores do not count, because they are so many. */
  crashAt: { readonly kinds: readonly DiskOperation["kind"][]; left: number; readonly crash: () => void } | undefined;
  /** The `left`th operation on the files of a state store has this error, or the machine crashes before it. */
  storeTrap: { left: number; readonly effect: "EIO" | "ENOSPC" | (() => void) } | undefined;
  /** The content of unsynced data is unknown, because a sync failed. */
  unknown: boolean;
}

/** A disk without faults. */
export const NO_FAULTS = {
  slowFactor: 1,
  stalledUntil: 0,
  full: false,
  fullForStore: false,
  failSync: false,
  failStoreFlush: false,
  storeDelayMs: 0,
  storeHangs: false,
  crashAt: undefined,
  storeTrap: undefined,
} as const;

export interface DiskDeps {
  readonly world: World;
  /** The life that uses the disk. */
  readonly owner: Owner;
  readonly state: DiskState;
  readonly random: Random;
  readonly counts: Counter;
  readonly stores: Pick<SimStores, "operated" | "met">;
  /** Called when a healing has put a new log in place. */
  readonly onNewLog: () => void;
  /** Called when an operation begins to wait for this long on a disk that hangs or is slow. */
  readonly onDelay?: (milliseconds: number) => void;
}

/** Operations that hang check at this interval whether the fault has ended. */
const LOOK_MS = 30;

/** The files of a state store, also of one that is being built. */
const STORE = /\/state(?:\.new)?(?:\/|$)/;

/** Returns a new promise each time, because the callbacks of a promise live as long as the promise. */
function never(): Promise<never> {
  return new Promise(() => undefined);
}

/** Gives every disk operation a duration, and applies the current faults. */
export function driveDisk(disk: MemoryDisk, deps: DiskDeps): void {
  const { owner, state, random, counts, stores } = deps;
  disk.failedSync = (n) => tear(n, random);
  disk.before = async (operation) => {
    if (owner.dead) return await never();
    const isOfStore = isStoreOperation(operation);
    await (isOfStore ? waitForStore(operation, deps) : work(deps, latency(operation.kind, state, random), "disk"));
    if (owner.dead) return await never();
    const { crashAt } = state;
    if (!isOfStore && crashAt?.kinds.includes(operation.kind) && --crashAt.left <= 0) {
      state.crashAt = undefined;
      counts.add(`crash at ${operation.kind}`);
      crashAt.crash();
      return await never();
    }
    const { storeTrap } = state;
    let code: ErrorCode | undefined;
    if (isOfStore && storeTrap !== undefined && --storeTrap.left <= 0) {
      const { effect } = storeTrap;
      if (typeof effect === "function") {
        counts.add(`crash at ${operation.kind} of the store`);
        effect();
        return await never();
      }
      // A read that fails with EIO is damage, which is another class of faults.
      if (effect === "EIO" ? operation.kind !== "close" && operation.kind !== "read" : needsSpace(operation)) {
        state.storeTrap = undefined;
        code = effect;
      }
    }
    code ??= errorOf(operation, isOfStore, state);
    if (operation.kind === "remove" && operation.path.endsWith("/member/healing")) deps.onNewLog();
    if (code === undefined) return isOfStore ? stores.operated(operation) : undefined;
    if (operation.kind === "sync") state.unknown = true;
    counts.add(`${code === "ENOSPC" ? "disk full" : `failing ${operation.kind}`}${isOfStore ? " for the store" : ""}`);
    if (isOfStore) stores.met("errors");
    throw Object.assign(new Error(`${code}: ${operation.path} (simulated)`), { code });
  };
}

type ErrorCode = "EIO" | "ENOSPC";

function errorOf(operation: DiskOperation, isOfStore: boolean, state: DiskState): ErrorCode | undefined {
  const { kind } = operation;
  const failing = isOfStore ? "failStoreFlush" : "failSync";
  if (kind === "sync" && state[failing]) {
    state[failing] = false;
    return "EIO";
  }
  if (isOfStore && state.fullForStore && needsSpace(operation)) return "ENOSPC";
  // The real table does not need a new file for each write.
  return state.full && (kind === "allocate" || kind === "create") && !isOfTable(operation) ? "ENOSPC" : undefined;
}

/** Moving or removing a whole store is not its own work. */
function isStoreOperation(operation: DiskOperation): boolean {
  const { kind, path } = operation;
  return STORE.test(path) && kind !== "removeTree" && (kind !== "rename" || isOfTable(operation));
}

function needsSpace({ kind }: DiskOperation): boolean {
  return kind === "write" || kind === "create";
}

function isOfTable({ path }: DiskOperation): boolean {
  return path.includes("/table");
}

/** A flush takes `storeFlushMs` for the syncs of a segment, of the table and of its name. */
async function waitForStore(operation: DiskOperation, deps: DiskDeps): Promise<void> {
  const { world, owner, state, random } = deps;
  const { kind, path } = operation;
  // So that the steps of an index file do not make a flush longer than planned.
  if (path.endsWith(".idx")) return;
  if (kind !== "sync" && kind !== "syncDirectory") {
    // The other steps of the table only stand in for one write of LevelDB. They take no time, which saves events.
    if (!isOfTable(operation)) await work(deps, latency(kind, state, random), "store");
    return;
  }
  const share = kind === "sync" ? 0.45 : 0.1;
  await work(deps, share * state.storeFlushMs * (0.5 + random.fraction()), "flush");
  if (kind !== "sync" || !isOfTable(operation)) return;
  const since = world.now;
  // Checks repeatedly, because the fault may end meanwhile.
  while (state.storeHangs || world.now < since + state.storeDelayMs) {
    deps.onDelay?.(LOOK_MS);
    await world.delay(owner, LOOK_MS, "slow flush");
  }
}

/**
 * Returns how many of n unsynced changes were written: often none or all, which uniform choices would rarely return.
 */
export function tear(n: number, random: Random): number {
  const kind = random.below(4);
  if (kind === 0) return 0;
  if (kind === 1) return n;
  return random.below(n + 1);
}

/** Waits while the disk hangs or is slow. */
async function work({ world, owner, state, onDelay }: DiskDeps, milliseconds: number, kind: string): Promise<void> {
  let left = milliseconds;
  do {
    const { slowFactor } = state;
    const step = Math.min(left * slowFactor, LOOK_MS);
    if (state.stalledUntil > world.now) {
      onDelay?.(LOOK_MS);
      await world.delay(owner, LOOK_MS, "disk hangs");
    } else {
      if (slowFactor > 1) onDelay?.(step);
      await world.delay(owner, step, kind);
      left -= step / slowFactor;
    }
  } while (left > 1e-6);
}

function latency(kind: DiskOperation["kind"], { syncMs }: DiskState, random: Random): number {
  return (SHARE_OF_A_SYNC[kind] ?? 0.1) * syncMs * (0.5 + random.fraction());
}

/** The operations that do not take a tenth of the time of a sync. */
const SHARE_OF_A_SYNC: Partial<Record<DiskOperation["kind"], number>> = {
  sync: 1,
  syncDirectory: 1,
  allocate: 1,
  makeDirectory: 1,
  list: 0.02,
  open: 0.02,
  size: 0.02,
  close: 0.02,
  lock: 0.02,
};
