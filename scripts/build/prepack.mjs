/**
 * The package's `prepack` script. It builds from nothing, so that the package has no files of earlier builds. pnpm runs it for
 * an installation from a git URL, because the file that `main` in package.json names is missing.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { build, canBuild, install, root } from "../ensure.mjs";

rmSync(join(root, "dist"), { recursive: true, force: true });
if (!canBuild()) install();
build();
