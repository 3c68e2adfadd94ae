/** `npm run chaos`: builds, fetches the tools for network faults if they are missing, and runs test/chaos/main.ts. */
import { delimiter, join } from "node:path";
import { canRun, ensure, fetchTool, root } from "../ensure.mjs";

ensure();
// Users other than root often have no sbin.
process.env.PATH = [process.env.PATH, "/usr/sbin", "/sbin", join(root, ".tools", "network", "wrappers")].join(
  delimiter,
);
const isMissing = ["ip", "tc", "nft"].some((program) => !canRun(program, "-V"));
const needsNetwork = !process.argv.some((word) => /^--(loopback|check|help)/.test(word));
if (isMissing && needsNetwork) fetchTool("network-tools", "network/wrappers/nft", "ip, tc and nft for network faults");
// In this process, so that a round ends however this process ends.
(await import("tsx/esm/api")).register();
await import("../../test/chaos/main.ts");
