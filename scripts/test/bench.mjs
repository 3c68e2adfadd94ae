/** `npm run bench`: installs what bench/main.ts needs (the build and etcd), and starts it. */
import { ensure, ensureTools, runToItsEnd, say } from "../ensure.mjs";

ensure();
// bench/main.ts knows whether this run needs etcd.
if (!process.argv.includes("--help")) await ensureTools(["any etcd"], say);
runToItsEnd(process.execPath, ["--import", "tsx", "bench/main.ts", ...process.argv.slice(2)]);
