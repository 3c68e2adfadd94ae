/** Builds only dist/program/console.js, from the source and in a second, for work on the console. */
import { writeFileSync } from "node:fs";
import { bundleConsole } from "./build/program.mjs";

writeFileSync(new URL("../dist/program/console.js", import.meta.url), (await bundleConsole()).text);
