/** `npm run bench`: installs what bench/main.ts needs (the build and, on Debian, etcd), and starts it. */
import { ensure, ensureEtcd, runToItsEnd } from "../ensure.mjs";

ensure();
if (!process.argv.includes("--help")) ensureEtcd();
runToItsEnd(process.execPath, ["--import", "tsx", "bench/main.ts", ...process.argv.slice(2)]);
