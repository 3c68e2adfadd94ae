import { once } from "node:events";

/** Waits for a slow reader of the standard output. Node would keep any amount of output for a pipe in memory. */
export async function outputDrained(): Promise<void> {
  if (process.stdout.writableNeedDrain) await once(process.stdout, "drain");
}
