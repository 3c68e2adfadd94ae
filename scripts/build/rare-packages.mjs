/**
 * Lets a member run the code of a package only when it first uses it. The packages stay in the bundle, so an upgrade cannot take
 * them from a running member. V8 does not parse a function that has not run, if the bundle has a code cache.
 */

/** The names that a member imports from each package. Code that reads one at the top of a module loads the package at once. */
const RARE = {
  "msgpackr/index-no-eval": ["Packr"],
  ws: ["WebSocketServer"],
  yaml: ["isAlias", "isMap", "isScalar", "isSeq", "parseAllDocuments", "Scalar"],
};

/** The main file of prom-client also loads its push gateway and its support for clusters, with their modules of Node. */
const PROM_CLIENT = `export { default as Registry } from "prom-client/lib/registry.js";
  export { default as collectDefaultMetrics } from "prom-client/lib/defaultMetrics.js";`;

/** A plugin of esbuild. `root` is the folder that has node_modules. */
export function rarePackages(root) {
  return {
    name: "rare-packages",
    setup(bundler) {
      bundler.onResolve({ filter: /^[a-z]/ }, ({ path, namespace }) =>
        namespace === "file" && (path in RARE || path === "prom-client") ? { path, namespace: "rare" } : undefined,
      );
      bundler.onLoad({ filter: /./, namespace: "rare" }, ({ path }) => ({
        contents: path in RARE ? gettersOf(path) : PROM_CLIENT,
        resolveDir: root,
      }));
    },
  };
}

function gettersOf(path) {
  const getters = RARE[path].map((name) => `get ${name}() { return require("${path}").${name}; }`);
  return `module.exports = { ${getters} };`;
}
