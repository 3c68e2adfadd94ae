/**
 * The package's `prepack` script. It builds from nothing, so that the package has no files of earlier builds. pnpm runs it for
 * an installation from a git URL, because the file that `main` in package.json names is missing.
 */
import { existsSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { build, canBuild, install, load, root } from "../ensure.mjs";
import { writePackageTypes } from "./types.mjs";

// npm would notice this only after this script, and would then skip `postpack`.
const destination = resolve(process.env.INIT_CWD ?? ".", process.env.npm_config_pack_destination ?? ".");
if (!existsSync(destination)) throw new Error(`create the directory ${destination}, which --pack-destination names`);

rmSync(join(root, "dist"), { recursive: true, force: true });
if (!canBuild()) install();
build();
writePackageTypes();
const { replaceReadme } = await load("scripts/manual/npm-readme.ts");
replaceReadme(root);
