/** The program of bin/engine-flags.sh. Its arguments are the variable NODE_OPTIONS and those of that script. */
import { sizeFlags, tuningFlags } from "../../platform/process/engine-flags.ts";
import { memberEngine } from "./member-engine.ts";

const [options = "", ...words] = process.argv.slice(2);
const wantsSizes = words[0] === "--sizes";
void memberEngine(options, words.slice(wantsSizes ? 1 : 0)).then((engine) => {
  process.stdout.write(`${[...sizeFlags(engine), ...(wantsSizes ? [] : tuningFlags(engine))].join(" ")}\n`);
});
