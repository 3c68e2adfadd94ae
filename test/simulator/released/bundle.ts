import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";
import { extractReleased, LAST_RELEASE } from "../../support/released-version.ts";
import { BUILD_OPTIONS, ROOT } from "../mutants/bundle.ts";

/**
 * Bundles the adapter of a release, the file in this folder with its name. Imports of `released:` refer to the sources of the
 * release, which are extracted to `directory`. Returns the path of the bundle.
 */
export async function bundleReleased(directory: string, release = LAST_RELEASE): Promise<string> {
  const checkout = join(directory, "released");
  extractReleased(checkout, release);
  const resolving: Plugin = {
    name: "released",
    setup(context) {
      context.onResolve({ filter: /^released:/ }, ({ path }) => ({
        path: join(checkout, path.slice("released:".length)),
      }));
    },
  };
  const outfile = join(directory, "released.cjs");
  const entryPoints = [join(import.meta.dirname, `${release}.mjs`)];
  const define = { "import.meta.url": JSON.stringify(pathToFileURL(join(ROOT, "package.json")).href) };
  await build({ ...BUILD_OPTIONS, define, entryPoints, outfile, plugins: [resolving] });
  return outfile;
}
