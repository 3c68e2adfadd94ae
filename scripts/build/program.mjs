/**
 * Makes the files of dist/program/. They contain all JavaScript of the program and of its packages, so that a running member
 * reads none of them again. Only native modules are outside.
 */
import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { basename, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { licensesOf, markAsCommonJs, packages, packagesOf, shared, stamped } from "./bundler.mjs";
import { threads } from "./modules.mjs";
import { rarePackages } from "./rare-packages.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** src/start.ts calls these functions. Without a line of their own, they keep the line numbers. */
const asFunction = {
  banner: {
    js: '(function (module, require, __filename) { "use strict"; const moduleUrl = require("node:url").pathToFileURL(__filename).href;',
  },
  footer: { js: "})" },
};

/** Returns the inputs, and the `define` that puts the programs of the threads into a bundle. Tests use those in `folder`. */
export async function bundleThreads(folder) {
  mkdirSync(folder, { recursive: true });
  const sources = {};
  const inputs = [];
  for (const [name, module] of Object.entries(threads)) {
    // As an entry point, a module that exports types would assign to `module.exports`. A thread is no module.
    const stdin = { contents: `import "./${module}.ts";`, resolveDir: root };
    const thread = await bundleOf(undefined, { stdin, minifyWhitespace: true, mainFields: ["module", "main"] });
    writeFileSync(join(folder, `${name}.js`), thread.text);
    sources[name] = gzipSync(thread.text).toString("base64");
    inputs.push(...thread.inputs);
  }
  return { inputs, define: { BUNDLED_THREADS: JSON.stringify(sources) } };
}

export async function bundleProgram(folder, { inputs, define }) {
  const contents = Object.keys(OWN_BUNDLES)
    .filter((module) => OWN_BUNDLES[module] === "./serve.js")
    .map((module) => `export * from "./${module}";`)
    .join("\n");
  const serve = await bundleOf(
    undefined,
    { ...asFunction, stdin: { contents, resolveDir: root }, plugins: [rarePackages(root)] },
    {
      ...define,
      BUNDLED_MODULES: "MODULES_OF_THIS_BUNDLE",
    },
  );
  const local = new Set();
  const small = { ...asFunction, external: ["./local.js"], plugins: [leaveOut(local)] };
  const main = await bundleOf("src/main", small);
  const prepare = await bundleOf("src/executable/prepare", small);
  const loaders = [...local].sort().map((module) => `"${module}": () => require("./${module}")`);
  const stdin = { contents: `module.exports = { ${loaders} };`, resolveDir: root };
  const node = [process.version, process.platform, process.arch, statSync(process.execPath).size].join();
  const files = {
    "quorate.js": await bundleOf("src/start", {}, { BUILT_WITH: JSON.stringify(node) }),
    "main.js": main,
    "prepare.js": prepare,
    "local.js": await bundleOf(undefined, { ...asFunction, stdin }, define),
    "serve.js": { ...serve, text: withModules(serve.text) },
    "console.js": await bundleConsole(),
    "engine-flags.js": await bundleOf("src/server/config/print-engine-flags"),
  };
  mkdirSync(folder, { recursive: true });
  for (const [name, { text }] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const bundled = [...inputs, ...Object.values(files).flatMap((file) => file.inputs)];
  writeFileSync(join(folder, "LICENSES.txt"), licensesOf(bundled));
  writeFileSync(join(folder, "bundled.json"), JSON.stringify(packagesOf(bundled)));
  markAsCommonJs(folder);
}

/** `quorate console` with its page, and `quorate doctor`. */
async function bundleConsole() {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: { page: "src/tools/console/page/main.tsx" },
    outdir: "page",
    bundle: true,
    minify: true,
    target: ["chrome111", "firefox115", "safari16.4"],
    legalComments: "none",
    logLevel: "warning",
    metafile: true,
    write: false,
  });
  const page = outputFiles.map(({ path, contents }) => [
    `/${basename(path)}`,
    gzipSync(contents, { level: 9 }).toString("base64"),
  ]);
  const { text, inputs } = await bundleOf("src/tools/console/program", asFunction, {
    CONSOLE_PAGE: JSON.stringify(Object.fromEntries(page)),
  });
  return { text, inputs: [...inputs, ...Object.keys(metafile.inputs)] };
}

async function bundleOf(module, options = {}, define = {}) {
  const { outputFiles, metafile } = await build({
    ...shared,
    entryPoints: module === undefined ? [] : [`./${module}.ts`],
    ...options,
    absWorkingDir: root,
    bundle: true,
    format: "cjs",
    define: { "import.meta.url": "moduleUrl", ...stamped(), ...define },
    // The program shares msgpackr with no other code, and esbuild can drop the unused parts of the main entry.
    alias: { "msgpackr/index-no-eval": "msgpackr" },
    supported: { "dynamic-import": false },
    // LICENSES.txt has them.
    legalComments: "none",
    metafile: true,
    write: false,
    plugins: [...(options.plugins ?? []), levelBinding, packages()],
  });
  return { text: asAscii(outputFiles[0].text), inputs: Object.keys(metafile.inputs) };
}

const OWN_BUNDLES = {
  "src/server/serve.ts": "./serve.js",
  "src/tools/cli/repair/heal/heal-process.ts": "./serve.js",
  "src/executable/prepare.ts": "./prepare.js",
  "src/tools/console/program.ts": "./console.js",
};

/**
 * Keeps main.js small, because each command reads all of it. What main.ts and the files declarations.ts load on demand goes to
 * local.js, except for OWN_BUNDLES. So does the code of the server that any command loads on demand.
 * A module that is in both bundles exists twice, so they must share no state and no classes.
 */
function leaveOut(modules) {
  const nameOf = (path) => relative(root, path).replaceAll(sep, "/");
  return {
    name: "leave-out",
    setup(bundler) {
      bundler.onResolve({ filter: /^\./ }, ({ path, importer, kind, resolveDir }) => {
        if (kind !== "dynamic-import") return undefined;
        const module = nameOf(join(resolveDir, path));
        const isListed = /^src\/main\.ts$|\/declarations\.ts$/.test(nameOf(importer));
        // The executable reads a configuration file before it replaces its process, and must not load local.js for that.
        if (nameOf(importer) === "src/server/config/member-engine.ts") return undefined;
        if (!isListed && !module.startsWith("src/server/")) return undefined;
        if (module in OWN_BUNDLES) return { path: OWN_BUNDLES[module], external: true };
        modules.add(module);
        return { path: module, namespace: "local" };
      });
      bundler.onLoad({ filter: /./, namespace: "local" }, ({ path }) => ({
        contents: `module.exports = require("./local.js")["${path}"]();`,
      }));
    },
  };
}

/** A single other character, even in a comment, doubles the memory that V8 needs for the source. */
function asAscii(source) {
  return source.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** classic-level looks for its native module next to its own files, which are not there for a bundle. */
const levelBinding = {
  name: "level-binding",
  setup(bundler) {
    bundler.onLoad({ filter: /classic-level[\\/]binding\.js$/ }, () => ({
      contents: 'module.exports = require("./storage/native-module.ts").nativeModule("classic-level/binding.js");',
      resolveDir: root,
    }));
  },
};

/** Fills in the table for src/platform/logging/bundled-modules.ts, from the comment that esbuild puts above each module. */
function withModules(bundle) {
  const modules = bundle.split("\n").flatMap((text, index) => {
    const file = /^\/\/ ((?:proto|raft|storage|src)\/.+)\.ts$/.exec(text)?.[1];
    // The lines are those of the JavaScript, which has no types and few comments.
    return file === undefined ? [] : [{ file: `${file}.js`, line: index + 1 }];
  });
  return bundle
    .replace("typeof MODULES_OF_THIS_BUNDLE", '"object"')
    .replace("MODULES_OF_THIS_BUNDLE", JSON.stringify(modules));
}
