import type { Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import type { CallContext } from "../../../api/rpc.ts";
import type { Env } from "../../../platform/env.ts";
import { Job } from "../../../platform/scheduling/job.ts";
import { BYTES_PER_WORK, ITEM_WORK, type Meter, type Sliced } from "../../../platform/scheduling/meter.ts";

/** The pairs that are fetched or sent together. */
export interface BatchLimits {
  readonly keys: number;
  readonly bytes: number;
}

/** Half of a slice is for the keys, and half for the bytes. */
export function batchLimits(sliceWork: number): BatchLimits {
  return { keys: Math.ceil(sliceWork / 2 / ITEM_WORK), bytes: (sliceWork / 2) * BYTES_PER_WORK };
}

/** Does the work of a call in slices. The revision that is current in the first slice stays readable until the last. */
export type RunSliced = <Result>(context: CallContext, work: (meter: Meter) => Sliced<Result>) => Promise<Result>;

export function slicedRunner(mvcc: Pick<Mvcc, "pin" | "currentRevision">, env: Env, sliceWork?: number): RunSliced {
  return (context, work) => {
    const pin = mvcc.pin(mvcc.currentRevision);
    return new Job(env.scheduler.lanes.reads, context, sliceWork).run(work).finally(pin.release);
  };
}
