/** Builds the members for test/scale/main.ts, and starts it. */
import { ensure, runToItsEnd } from "../ensure.mjs";

ensure();
runToItsEnd(process.execPath, ["--import", "tsx", "test/scale/main.ts", ...process.argv.slice(2)]);
