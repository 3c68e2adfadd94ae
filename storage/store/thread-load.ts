import { Worker } from "node:worker_threads";
import type { OnSlice } from "../backend.ts";
import { threadProgram } from "../thread-program.ts";
import { operationError } from "./level-errors.ts";
import type { LoadReport, LoadTask } from "./load-thread.ts";
import { unpackedRows } from "./packed-rows.ts";
import type { BuiltTable, TableSettings } from "./table-builder.ts";
import { receivedError } from "./thread-errors.ts";

/**
 * Does the same as `writeStoreTables` for the database file `source`, in a thread. So the caller can process the rows
 * meanwhile, and its heap does not get the content of the file. `program` is the source of the thread.
 */
export async function writeInThread(
  source: string,
  settings: TableSettings,
  onSlice: OnSlice,
  program = threadProgram("load-thread"),
): Promise<readonly BuiltTable[]> {
  const thread = new Worker(program, {
    eval: true,
    workerData: { source, ...settings } satisfies LoadTask,
    // Not the settings of the member, which needs much more memory. Programs that trace others are loaded in each thread.
    resourceLimits: { maxYoungGenerationSizeMb: 8, maxOldGenerationSizeMb: 128 },
    execArgv: [],
  });
  const failed = (error: Error): Error => operationError(error, settings.path);
  try {
    return await new Promise((resolve, reject) => {
      thread.on("message", (report: LoadReport) => {
        if (report.kind === "written") {
          resolve(report.tables.map(received));
          return;
        }
        if (report.kind === "failed") {
          reject(receivedError(report.error));
          return;
        }
        try {
          onSlice(unpackedRows(report.packed), report.bucket);
          thread.postMessage(undefined);
        } catch (error) {
          thread.removeAllListeners("message");
          reject(error);
        }
      });
      thread.on("error", (error) => reject(failed(error)));
      thread.on("exit", (code) => reject(failed(new Error(`the thread that fills it ended with code ${code}`))));
    });
  } finally {
    await thread.terminate();
  }
}

/** Buffers arrive as plain arrays. */
function received({ bytes, smallest, largest }: BuiltTable): BuiltTable {
  return { bytes, smallest: Buffer.from(smallest), largest: Buffer.from(largest) };
}
