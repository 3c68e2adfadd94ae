import { Meter, type Sliced } from "../../src/platform/scheduling/meter.ts";

/** Does all slices at once. `between` is called after each but the last. */
export function unsliced<Result>(
  work: (meter: Meter) => Sliced<Result>,
  sliceWork?: number,
  between?: () => void,
): Result {
  const meter = new Meter(sliceWork);
  for (const slices = work(meter); ; meter.refill(sliceWork)) {
    const step = slices.next();
    if (step.done) return step.value;
    between?.();
  }
}

/** Work that takes one slice. */
export function* atOnce<Result>(result: Result): Sliced<Result> {
  yield* [];
  return result;
}
