import { once } from "node:events";
import { abortable } from "../../../platform/abortable.ts";

/** Waits for a slow reader of the standard output. Node would keep any amount of output for a pipe in memory. */
export async function outputDrained(signal?: AbortSignal): Promise<void> {
  if (process.stdout.writableNeedDrain) await abortable(once(process.stdout, "drain"), signal);
}
