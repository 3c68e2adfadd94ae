/** The program of the thread that computes the SHA-256 of a large backup. */
import { createHash } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";

/** A part of the shared memory to add, or the request for the result. Each task gets one answer, and so does the start. */
export type HashTask = { readonly start: number; readonly bytes: number } | "digest";

const hash = createHash("sha256");
parentPort?.on("message", (task: HashTask) => {
  if (task !== "digest") hash.update(new Uint8Array(workerData as SharedArrayBuffer, task.start, task.bytes));
  parentPort?.postMessage(task === "digest" ? hash.digest() : undefined);
});
parentPort?.postMessage(undefined);
