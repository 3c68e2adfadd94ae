/** Builds the members for test/conformance/main.ts, and starts it. */
import { ensure, runToItsEnd } from "../ensure.mjs";

ensure();
runToItsEnd(process.execPath, ["--import", "tsx", "test/conformance/main.ts", ...process.argv.slice(2)]);
