/**
 * Joins the modules in dist/ to a few files, because Node needs twice as long to load the four hundred modules one by one.
 * dist/program/ has the program that bin/quorate runs, and dist/library/ what other programs import. What only some members,
 * subcommands or programs need stays in files of its own.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { joinAsCommonJs, joinAsModules, markAsCommonJs } from "./join.mjs";
import { helpers, library } from "./modules.mjs";
import { keepTypes } from "./types.mjs";

const dist = fileURLToPath(new URL("../dist", import.meta.url));

await joinAsModules(join(dist, "program"), { serve: "src/serve", ...helpers });
await joinAsModules(join(dist, "program"), { quorate: "src/main" }, { external: ["./serve.js"] });
await joinAsCommonJs(join(dist, "library"), { ...library, ...helpers });
keepTypes(join(dist, "types"), Object.values(library));
markAsCommonJs(join(dist, "types"));
