/** Builds the members for test/patroni/main.ts, and starts it. */
import { ensure, runToItsEnd } from "../ensure.mjs";

ensure();
runToItsEnd(process.execPath, ["--import", "tsx", "test/patroni/main.ts", ...process.argv.slice(2)]);
