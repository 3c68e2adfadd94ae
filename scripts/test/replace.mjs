/** Installs what test/replace/main.ts needs (the build and etcd), and starts it. */
import { ensure, ensureTools, runToItsEnd } from "../ensure.mjs";

ensure();
if (!process.argv.includes("--help")) await ensureTools(["any etcd"]);
runToItsEnd(process.execPath, ["--import", "tsx", "test/replace/main.ts", ...process.argv.slice(2)]);
