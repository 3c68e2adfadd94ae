import { readFile, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";
import type { Mistake } from "./mutant.ts";

export const ROOT = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..");

export const BUILD_OPTIONS = {
  bundle: true,
  platform: "node",
  target: "node20",
  format: "cjs",
  sourcemap: "inline",
  sourcesContent: false,
  logLevel: "silent",
} as const;

/** LevelDB finds its native module only from its own folder. Members import it to read damaged data. */
export const installedLevel: Plugin = {
  name: "installed LevelDB",
  setup(context) {
    const path = join(ROOT, "node_modules", "classic-level");
    context.onResolve({ filter: /^classic-level$/ }, () => ({ path, external: true }));
  },
};

/** Returns the text of the file with the mistake. Throws unless the place exists exactly once. */
export function plant({ name, from, to }: Omit<Mistake, "file">, text: string, file: string): string {
  const at = text.indexOf(from);
  if (at < 0) throw new Error(`mutant ${name}: ${file} has no such place:\n${from}`);
  if (text.indexOf(from, at + 1) >= 0) throw new Error(`mutant ${name}: ${file} has this place twice:\n${from}`);
  return text.slice(0, at) + to + text.slice(at + from.length);
}

/**
 * Bundles one file with everything that `entry` (a path from the root) imports, including the mutant. Does not change
 * the source files. Throws if the mutant's file is not imported.
 */
export async function bundle(entry: string, mutant: Mistake | undefined, outfile: string): Promise<void> {
  let planted = false;
  const planting: Plugin = {
    name: "planting",
    setup(context) {
      if (mutant === undefined) return;
      const path = join(ROOT, mutant.file);
      context.onLoad({ filter: new RegExp(`${basename(path)}$`) }, async (args) => {
        if (args.path !== path) return undefined;
        planted = true;
        return { contents: plant(mutant, await readFile(path, "utf8"), mutant.file), loader: "ts" };
      });
    },
  };
  await build({
    entryPoints: [join(ROOT, entry)],
    outfile,
    ...BUILD_OPTIONS,
    // Modules that are loaded when they are needed are found from here.
    define: { "import.meta.url": JSON.stringify(pathToFileURL(join(ROOT, "package.json")).href) },
    plugins: [planting, installedLevel],
  });
  if (mutant !== undefined && !planted) {
    await stat(join(ROOT, mutant.file));
    throw new Error(`mutant ${mutant.name}: ${mutant.file} is no part of ${entry}`);
  }
}
