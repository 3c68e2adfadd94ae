/**
 * Loaded into a member with NODE_OPTIONS=--import. Occupies BUSY_THREADS threads of libuv's pool until the process
 * ends, like name lookups without an answer and long work of the state store. Opening a FIFO blocks until it has a
 * writer.
 */
import { open } from "node:fs";

for (let i = 0; i < Number(process.env.BUSY_THREADS); i++) {
  open(process.env.BUSY_FIFO, "r", () => {
    throw new Error("the FIFO has a writer");
  });
}
