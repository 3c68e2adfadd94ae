import { join } from "node:path";
import { build, type Plugin } from "esbuild";
import { extractReleased } from "../../support/released-version.ts";
import { BUILD_OPTIONS } from "../mutants/bundle.ts";

/** Bundles program.mjs with the sources of the released version, which it extracts to `directory`. Returns the path. */
export async function bundleReleased(directory: string): Promise<string> {
  const checkout = join(directory, "released");
  extractReleased(checkout);
  const resolving: Plugin = {
    name: "released",
    setup(context) {
      context.onResolve({ filter: /^released:/ }, ({ path }) => ({
        path: join(checkout, path.slice("released:".length)),
      }));
    },
  };
  const outfile = join(directory, "released.cjs");
  const entryPoints = [join(import.meta.dirname, "program.mjs")];
  await build({ ...BUILD_OPTIONS, entryPoints, outfile, plugins: [resolving] });
  return outfile;
}
