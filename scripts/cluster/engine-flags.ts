import { execFileSync } from "node:child_process";
import { dirname, join } from "node:path";

/** The flags that bin/quorate gives to Node, for callers that start it with `node` themselves. */
export function engineFlags(program: string): string[] {
  const flags = execFileSync(join(dirname(program), "engine-flags.sh"), {
    encoding: "utf8",
    env: { ...process.env, QUORATE_NODE: process.execPath },
  });
  return flags.trim().split(" ");
}
