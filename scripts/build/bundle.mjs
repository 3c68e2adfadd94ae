/**
 * Bundles the sources into a few files, because Node needs twice as long to load the four hundred modules one by one.
 * dist/program/ has the program that bin/quorate and the single executable run, and dist/library/ what other programs import.
 * With --types, it also writes the library's declarations to dist/types/. No test reads them there.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { require as loadTypeScript } from "tsx/cjs/api";
import { built } from "../ensure.mjs";
import { bundleAsCommonJs, shared } from "./bundler.mjs";
import { writeCodeCache } from "./code-cache.mjs";
import { library } from "./modules.mjs";
import { bundleProgram, bundleThreads } from "./program.mjs";
import { writePackageTypes } from "./types.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));
const dist = join(root, "dist");
const readJson = (path) => JSON.parse(readFileSync(path, "utf8"));

const threads = await bundleThreads(join(dist, "threads"));
// A member may start during a build, and a build may fail.
const [program, next] = [join(dist, "program"), join(dist, "next-program")];
await bundleProgram(next, threads);
await writeCodeCache(next);
rmSync(program, { recursive: true, force: true });
renameSync(next, program);
rmSync(join(dist, "library"), { recursive: true, force: true });
const inLibrary = await bundleAsCommonJs(join(dist, "library"), library, readJson(join(root, "package.json")), threads);
loadTypeScript("./package-sbom.ts", import.meta.url).writePackageSbom(root, "dist/quorate.cdx.json", {
  "dist/program": readJson(join(program, "bundled.json")),
  "dist/library": inLibrary,
});
// `npm start` and scripts/kill-leader.sh run these.
await build({
  ...shared,
  absWorkingDir: root,
  entryPoints: ["scripts/cluster/cluster.ts", "scripts/cluster/kill-leader.ts"],
  outdir: join(dist, "scripts", "cluster"),
  bundle: true,
  format: "esm",
  packages: "external",
});
if (process.argv.includes("--types")) writePackageTypes();
writeFileSync(built, process.version);
