/** Limits for the index and the state store, with histories so long that a walk through them misses the limit. */
import type { Backend } from "../../storage/backend.ts";
import { closing } from "../../storage/disk/files.ts";
import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import { createMvccRestore } from "../../storage/mvcc/restore.ts";
import { openLevelBackend } from "../../storage/store/level-backend.ts";
import { scratchStore } from "../../storage/store/memory-store.ts";
import { withFolder } from "../../test/support/harness.ts";
import { durationMs, type Figures, inMs } from "./figure.ts";

const MILLION = 1_000_000;
const DELETED_KEYS = 240_000;
/** Multiples of this prime visit all numbers of a range in a scattered order. */
const SCATTER = 7_919;
const VALUE = Buffer.from('{"state":"running"}');

export async function* histories(): Figures {
  yield* oneKey("a million puts", false);
  yield* oneKey("a million puts and deletes", true);
  const name = "read 240,000 deletes with previous values that were put";
  yield inMs(`${name} in order`, await withStore((store) => previousValues(store, 1)), 5_000);
  yield inMs(`${name} in no order`, await withStore((store) => previousValues(store, SCATTER)), 8_000);
}

function change(mvcc: Mvcc, write: () => void): void {
  mvcc.beginChange();
  write();
  mvcc.endChange();
}

async function* oneKey(history: string, deletes: boolean): Figures {
  const { mvcc } = createMvccRestore(scratchStore()).finish();
  for (let i = 0; i < MILLION; i++) {
    change(mvcc, () => mvcc.put("k", VALUE, 0n));
    if (deletes) change(mvcc, () => mvcc.deleteRange("k", ""));
  }
  const last = mvcc.currentRevision;
  const find = (): void => {
    for (let i = 0; i < 100_000; i++) mvcc.get("k", (i * SCATTER) % last);
  };
  const watch = (): void => {
    for (let next = 1; next <= last; ) next = mvcc.historyOf("k", next, last, 100, MILLION).next;
  };
  const compact = (): void => {
    mvcc.compact(last);
    while (!mvcc.compactSlice(100));
  };
  yield inMs(`find 100,000 versions of a key with ${history}`, await durationMs(find), 3_000);
  yield inMs(`read all events of a key with ${history}`, await durationMs(watch), 5_000);
  yield inMs(`compact a key with ${history}`, await durationMs(compact), 5_000);
}

function withStore(use: (store: Backend) => Promise<number>): Promise<number> {
  return withFolder(async (folder) => closing(await openLevelBackend(folder), use));
}

async function previousValues(store: Backend, stride: number): Promise<number> {
  const { mvcc } = createMvccRestore(store).finish();
  for (let i = 0; i < DELETED_KEYS; i++) {
    change(mvcc, () => mvcc.put(`services/instances/${MILLION + ((i * stride) % DELETED_KEYS)}`, VALUE, 0n));
  }
  change(mvcc, () => mvcc.deleteRange("\0", "\0"));
  await store.flush();
  const held = mvcc.hold(mvcc.currentRevision);
  return durationMs(() => {
    for (let sub = 0; sub < DELETED_KEYS; sub++) {
      const event = held.event(sub);
      if (typeof event === "string" || held.previous(event) === undefined)
        throw new Error(`event ${sub} is incomplete`);
    }
  });
}
