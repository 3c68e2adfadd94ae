/** `npm run chaos`: builds, fetches the tools for network faults if they are missing, and runs test/chaos/main.ts. */
import { ensure, ensureTools, load, say } from "../ensure.mjs";

ensure();
// Without them, a round has fewer faults, and says so.
if (!process.argv.some((word) => /^--(loopback|check|help)/.test(word))) await ensureTools(["ip", "nft"], say);
// In this process, so that a round ends however this process ends.
await load("test/chaos/main.ts");
