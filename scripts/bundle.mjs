/**
 * Joins the modules in dist/ to a few files, because Node needs twice as long to load the four hundred modules one by one.
 * dist/program/ has the program that bin/quorate and the single executable run, and dist/library/ what other programs import.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { writeCodeCache } from "./code-cache.mjs";
import { joinAsCommonJs, markAsCommonJs } from "./join.mjs";
import { INLINED, library } from "./modules.mjs";
import { joinProgram, joinThreads } from "./program.mjs";
import { keepTypes } from "./types.mjs";

const dist = fileURLToPath(new URL("../dist", import.meta.url));

for (const folder of ["program", "library"]) rmSync(join(dist, folder), { recursive: true, force: true });
const threads = await joinThreads(join(dist, "threads"));
await joinProgram(join(dist, "program"), threads);
await writeCodeCache(join(dist, "program"));
await joinAsCommonJs(join(dist, "library"), library, INLINED, threads);
keepTypes(join(dist, "types"), Object.values(library));
markAsCommonJs(join(dist, "types"));
