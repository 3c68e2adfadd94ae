/** Installs what test/oracle/main.ts needs (the build and etcd), and starts it. */
import { ensure, ensureTools, runToItsEnd } from "../ensure.mjs";

ensure();
if (!process.argv.includes("--help")) await ensureTools(["any etcd"]);
runToItsEnd(process.execPath, ["--import", "tsx", "test/oracle/main.ts", ...process.argv.slice(2)]);
