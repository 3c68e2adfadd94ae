/** The program of bin/engine-flags.sh. Its arguments are the variable NODE_OPTIONS and the flags of the member. */
import { sizeFlags, tuningFlags } from "../platform/process/engine-flags.ts";
import { memberEngine } from "./member-engine.ts";

const [options = "", ...words] = process.argv.slice(2);
void memberEngine(options, words).then((engine) => {
  process.stdout.write(`${[...sizeFlags(engine), ...tuningFlags(engine)].join(" ")}\n`);
});
