/** `npm run replace`: installs what test/replace/main.ts needs (the build and, on Debian, etcd), and starts it. */
import { ensure, ensureEtcd, runToItsEnd } from "../ensure.mjs";

ensure();
if (!process.argv.includes("--help")) ensureEtcd();
runToItsEnd(process.execPath, ["--import", "tsx", "test/replace/main.ts", ...process.argv.slice(2)]);
