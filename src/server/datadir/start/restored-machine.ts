import type { Backend, Bucket } from "../../../../storage/backend.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { createMvccRestore, type MvccRestore } from "../../../../storage/mvcc/restore.ts";
import { restoreMvcc } from "../../../../storage/mvcc-walk.ts";
import { slices } from "../../../../storage/row-slices.ts";
import { BUCKETS } from "../../../../storage/schema.ts";
import { scratchStore } from "../../../../storage/store/memory-store.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Config } from "../../config/config.ts";
import type { StateMachine } from "../../state/machine.ts";
import { type BucketRows, openStateMachine } from "../../state/open-machine.ts";
import { reportEvery } from "../files/report-every.ts";

/** Progress is logged after this many rows, which take about two seconds to read. */
const PROGRESS_ROWS = 1_000_000;
const SLICE_ROWS = 1_000;

/** Reads the whole store, unless `complete` already has its keys. `onGrown` throws if its keys take too much heap. */
export async function restoreMachine(
  backend: Backend,
  config: Config,
  log: Logger,
  onGrown?: (indexBytes: number) => void,
  complete?: MvccRestore,
): Promise<StateMachine> {
  const onProgress = reportEvery(PROGRESS_ROWS, (rows) => log.info({ rows }, "reading the state store"));
  const restored = complete?.finish(backend) ?? (await restoreMvcc(backend, onProgress, onGrown));
  const rows = await rowsBesideKeys(backend);
  return openStateMachine(backend, restored.mvcc, restored.leased, rows, config.maxLearners, config.limits.answerBytes);
}

/** Checks the rows of all buckets except the keys. Throws the same errors as a start with this data. */
export function checkRowsBesideKeys(rows: BucketRows): Pick<StateMachine, "alarms" | "cluster"> {
  const nothing = scratchStore();
  return openStateMachine(nothing, createMvccRestore(nothing).finish().mvcc, new Map(), rows);
}

/** Reads all buckets except the keys. The state machine keeps them in memory. */
export async function rowsBesideKeys(backend: Backend): Promise<BucketRows> {
  return await closing(backend.snapshot(), async (snapshot) => {
    const rows: Record<string, (readonly [string, Uint8Array])[]> = {};
    for (const bucket of BUCKETS.filter((name) => name !== ("key" satisfies Bucket))) {
      const all: (readonly [string, Uint8Array])[] = [];
      rows[bucket] = all;
      for await (const slice of slices(snapshot, bucket, undefined, SLICE_ROWS)) all.push(...slice);
    }
    return rows;
  });
}

/** The minimum time-to-live of a lease: one and a half election timeouts in whole ticks, rounded up to a second. */
export function minLeaseTtlSeconds(config: Config): number {
  const ticks = Math.floor((3 * Math.floor(config.electionMs / config.heartbeatMs)) / 2);
  return Math.ceil((ticks * config.heartbeatMs) / 1000);
}
