/** `npm run chaos`: builds, fetches the tools for network faults if they are missing, and runs test/chaos/main.ts. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { ensure, root, say } from "./ensure.mjs";

ensure();
// Users other than root often have no sbin.
process.env.PATH = [process.env.PATH, "/usr/sbin", "/sbin", join(root, ".tools", "network", "wrappers")].join(
  delimiter,
);
const isMissing = ["ip", "tc", "nft"].some((program) => spawnSync(program, ["-V"]).error !== undefined);
const needsNetwork = !process.argv.some((word) => /^--(loopback|check|help)/.test(word));
if (isMissing && needsNetwork && existsSync("/etc/debian_version")) {
  say("fetching ip, tc and nft for network faults (scripts/install-network-tools.sh)");
  spawnSync(join(root, "scripts", "install-network-tools.sh"), { stdio: ["ignore", "ignore", "inherit"] });
}
// In this process, so that a round ends however this process ends.
(await import("tsx/esm/api")).register();
await import("../test/chaos/main.ts");
