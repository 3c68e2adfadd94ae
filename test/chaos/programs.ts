/** The programs that the members of a round run. */

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { build, type Plugin } from "esbuild";
import { plant } from "../simulator/mutants/bundle.ts";
import { LAST_RELEASE, releasedCommand } from "../support/released-version.ts";
import type { Mistake } from "./mistakes.ts";

export const root = join(import.meta.dirname, "../..");
/** Inside the project, so that the programs find its packages. */
const BUILDS = join(root, ".tools/chaos");

/** The processes of a round end before optimized code has paid for its compilation. */
export const NO_OPTIMIZER = "--max-opt=1";

export interface Program {
  readonly command: readonly string[];
  /** It obeys the orders of inside/orders.ts. */
  readonly isTestBuild: boolean;
  readonly canHeal: boolean;
}

/** What src/server/node-host.ts gets in place of its imports. */
const FAULTY: Readonly<Record<string, string>> = {
  "../../storage/disk/node-disk.ts": "disk.ts",
  "../../storage/store/level-backend.ts": "disk.ts",
  "../platform/node-env.ts": "env.ts",
};

export function programAt(...command: string[]): Program {
  const [file = "", ...words] = command;
  // After a flag of a member, every release prints the flags of a member.
  const help = execFileSync(file, [...words, "--name=any", "--help"], { encoding: "utf8", timeout: 60_000 });
  return { command, isTestBuild: false, canHeal: /--heal(?![\w-])/.test(help) };
}

/** Bundles the sources with a faulty disk and faulty clocks. The file is removed when this process exits. */
export async function buildTestProgram(mistake: Mistake | undefined): Promise<Program> {
  const faults: Plugin = {
    name: "faults",
    setup(bundler) {
      bundler.onResolve({ filter: /^\./ }, ({ path, importer }) => {
        const faulty = importer === join(root, "src/server/node-host.ts") ? FAULTY[path] : undefined;
        return faulty === undefined ? undefined : { path: join(import.meta.dirname, "inside", faulty) };
      });
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        if (mistake?.file !== relative(root, path)) return undefined;
        return { contents: plant(mistake, readFileSync(path, "utf8"), mistake.file), loader: "ts" };
      });
    },
  };
  mkdirSync(BUILDS, { recursive: true });
  const folder = mkdtempSync(join(BUILDS, "build-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const outfile = join(folder, "member.cjs");
  const passwordThread = readFileSync(join(root, "dist/threads/password-thread.js"));
  const threads = { "password-thread": gzipSync(passwordThread).toString("base64") };
  await build({
    absWorkingDir: root,
    entryPoints: ["src/main.ts"],
    outfile,
    bundle: true,
    // These have native modules, or are optional.
    external: ["classic-level", "msgpackr", "bufferutil", "utf-8-validate"],
    platform: "node",
    target: "node20",
    format: "cjs",
    define: {
      "import.meta.url": JSON.stringify(pathToFileURL(outfile).href),
      BUNDLED_THREADS: JSON.stringify(threads),
    },
    logLevel: "error",
    plugins: [faults],
  });
  const engineFlags = execFileSync(join(root, "bin/engine-flags.sh"), { encoding: "utf8" }).match(/\S+/g) ?? [];
  return { ...programAt(process.execPath, ...engineFlags, NO_OPTIMIZER, outfile), isTestBuild: true };
}

/** The release from which members are upgraded. Disks are damaged only after the upgrade. */
export function releasedProgram(): Program {
  return { command: [releasedCommand(LAST_RELEASE)], isTestBuild: false, canHeal: false };
}
