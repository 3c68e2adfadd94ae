import { realpathSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";
import { builtRelease, LAST_RELEASE } from "../../support/released-version.ts";
import { BUILD_OPTIONS, installedLevel } from "../mutants/bundle.ts";

/**
 * Bundles the adapter of the last release, the file in this folder with its name. Imports of `released:` refer to the sources of the
 * release. Returns the path of the bundle, which is in `directory`.
 */
export async function bundleReleased(directory: string): Promise<string> {
  // esbuild resolves other imports to real paths, and would bundle a module twice if it had two paths.
  const checkout = realpathSync(builtRelease(LAST_RELEASE));
  const resolving: Plugin = {
    name: "released",
    setup(context) {
      context.onResolve({ filter: /^released:/ }, ({ path }) => ({
        path: join(checkout, path.slice("released:".length)),
      }));
    },
  };
  const outfile = join(directory, "released.cjs");
  const entryPoints = [join(import.meta.dirname, `${LAST_RELEASE}.mjs`)];
  const define = { "import.meta.url": JSON.stringify(pathToFileURL(join(checkout, "package.json")).href) };
  await build({ ...BUILD_OPTIONS, define, entryPoints, outfile, plugins: [resolving, installedLevel] });
  return outfile;
}
