/** The program of bin/engine-flags.sh. Its argument is the variable NODE_OPTIONS of the member. */
import { sizeFlags, thisEngine, tuningFlags } from "./engine-flags.ts";

const engine = thisEngine(process.argv[2] ?? "");
process.stdout.write(`${[...sizeFlags(engine), ...tuningFlags(engine)].join(" ")}\n`);
