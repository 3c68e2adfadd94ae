import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";

export type ThreadName = "password-thread" | "archive-thread" | "hash-thread";

/**
 * The build puts the programs here, so that a thread can start after an upgrade has replaced or removed the files. They are
 * compressed, because every member has them in memory.
 */
declare const BUNDLED_THREADS: Readonly<Record<ThreadName, string>> | undefined;

/** Returns the source of a thread, for `new Worker(source, { eval: true })`. It finds packages as this file does. */
export function threadProgram(name: ThreadName): string {
  // Tests load the sources. Node cannot do that in a thread, so they need the build.
  const source =
    typeof BUNDLED_THREADS === "undefined"
      ? readFileSync(new URL(`../../../dist/threads/${name}.js`, import.meta.url), "utf8")
      : gunzipSync(Buffer.from(BUNDLED_THREADS[name], "base64")).toString();
  return `"use strict"; const moduleUrl = ${JSON.stringify(import.meta.url)}; ${source}`;
}
