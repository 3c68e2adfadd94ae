import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { quorate } from "../test/support/cluster.ts";

/** Runs `quorate restore`. Returns its time, its peak memory and its standard error. Needs /proc. */
export async function timedRestore(words: readonly string[]) {
  const startedAt = performance.now();
  const child = spawn(quorate, ["restore", ...words], { stdio: ["ignore", "ignore", "pipe"] });
  let [printed, peakKib] = ["", 0];
  child.stderr.on("data", (text) => (printed += text));
  const timer = setInterval(() => {
    peakKib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1] ?? peakKib);
  }, 20);
  const [code] = await once(child, "exit").finally(() => clearInterval(timer));
  if (code !== 0) throw new Error(printed);
  return { seconds: (performance.now() - startedAt) / 1_000, peakKib, printed };
}
