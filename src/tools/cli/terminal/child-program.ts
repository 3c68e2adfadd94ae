import { type ChildProcess, spawn } from "node:child_process";
import { inheritedDescriptors } from "../../../platform/process/inherited-descriptors.ts";

/** A command is loaded before it connects. */
const inherited = inheritedDescriptors();

/** Starts the program of `lock` or `watch`. As under etcdctl, it keeps the user's descriptors, and the effect of nohup. */
export function startProgram(
  [name = "", ...words]: readonly string[],
  env: NodeJS.ProcessEnv,
  { passesInput = false } = {},
): ChildProcess {
  const stdio = Array.from({ length: Math.max(2, ...inherited) + 1 }, (_, fd) =>
    (fd === 0 && passesInput) || fd === 1 || fd === 2 || inherited.includes(fd) ? fd : ("ignore" as const),
  );
  // The only listener is one that ignores the signal. Node cannot pass that on, but a shell can.
  if (process.listenerCount("SIGHUP") === 0) return spawn(name, words, { stdio, env });
  return spawn("/bin/sh", ["-c", 'trap "" HUP; exec "$0" "$@"', name, ...words], { stdio, env });
}
