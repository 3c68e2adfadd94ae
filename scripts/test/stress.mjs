/** Builds the members for test/stress/main.ts, and starts it. */
import { ensure, runToItsEnd } from "../ensure.mjs";

ensure();
runToItsEnd(process.execPath, ["--import", "tsx", "test/stress/main.ts", ...process.argv.slice(2)]);
