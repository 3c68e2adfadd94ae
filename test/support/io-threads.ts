/** With IO_THREADS=N, the client ports of tests serve all their connections in N threads. See the suite `threads`. */
import { threadUseOf } from "../../src/platform/network/threads/thread-use.ts";
import { silent } from "./silent-logger.ts";

const given = process.env["IO_THREADS"];

/** For the environment of a member. */
export const threadVariables: Readonly<Record<string, string>> = given ? { ETCD_IO_THREADS: given } : {};

/** For a listener in the process of the test. */
export const forcedThreads = threadUseOf(Number(given ?? 0), 0, silent);
