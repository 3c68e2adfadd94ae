/** The program of the thread that copies a database file for `writeInThread`. */
import { parentPort, workerData } from "node:worker_threads";
import { must } from "../../raft/assert.ts";
import type { Bucket } from "../backend.ts";
import { openBolt } from "../bbolt/reader.ts";
import { readOnlyNodeDisk } from "../disk/node-disk.ts";
import { withoutValue } from "../mvcc/stored-pair.ts";
import { packedRows } from "./packed-rows.ts";
import { writeStoreTables } from "./store-tables.ts";
import type { BuiltTable, TableSettings } from "./table-builder.ts";
import { type SentError, sentError } from "./thread-errors.ts";

export interface LoadTask extends TableSettings {
  /** The database file. */
  readonly source: string;
}

export type LoadReport =
  /** `packed` contains the next rows, and pairs without their values. The other thread answers with any message. */
  | { readonly kind: "rows"; readonly bucket: Bucket; readonly packed: ArrayBuffer }
  | { readonly kind: "written"; readonly tables: readonly BuiltTable[] }
  | { readonly kind: "failed"; readonly error: SentError };

/** So many reports may be without an answer, so that they do not accumulate. */
const MAX_UNANSWERED = 4;

const port = must(parentPort ?? undefined, "this program only runs in a thread");
let unanswered = 0;
let onAnswer = (): void => undefined;
port.on("message", () => {
  unanswered--;
  onAnswer();
});

// This file runs as CommonJS, which has no `await` at the top level.
void write(workerData as LoadTask)
  .then((tables) => report({ kind: "written", tables }))
  .catch((error: unknown) => report({ kind: "failed", error: sentError(error) }))
  .finally(() => port.close());

async function write({ source, ...settings }: LoadTask): Promise<readonly BuiltTable[]> {
  const file = await readOnlyNodeDisk.open(source);
  if (file === undefined) throw new Error(`${source} has vanished`);
  try {
    return await writeStoreTables(await openBolt(file), settings, async (rows, bucket) => {
      const sent = bucket === "key" ? rows.map(([key, value]) => [key, withoutValue(value)] as const) : rows;
      const packed = packedRows(sent);
      report({ kind: "rows", bucket, packed }, [packed]);
      unanswered++;
      while (unanswered >= MAX_UNANSWERED) await new Promise<void>((resolve) => (onAnswer = resolve));
    });
  } finally {
    await file.close();
  }
}

function report(message: LoadReport, transferred: ArrayBuffer[] = []): void {
  port.postMessage(message, transferred);
}
