/** Builds the members for test/shapes/main.ts, and starts it. */
import { ensure, runToItsEnd } from "../ensure.mjs";

ensure();
runToItsEnd(process.execPath, ["--import", "tsx", "test/shapes/main.ts", ...process.argv.slice(2)]);
