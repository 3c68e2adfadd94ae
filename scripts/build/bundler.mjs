/** Bundles the sources into a few files, with esbuild. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build, transform } from "esbuild";
import { COPIED, LEFT_OUT } from "./modules.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));
const MODULE_URL = 'const moduleUrl = require("node:url").pathToFileURL(__filename).href;';
export const shared = { platform: "node", target: "node20", logLevel: "warning" };

/** Returns the `define` that puts the commit of stamp.mjs into src/platform/version.ts. */
export function stamped() {
  return { BUILT_FROM: JSON.stringify(readFileSync(join(root, "dist", "commit"), "utf8")) };
}

/**
 * Writes CommonJS modules to `folder`, with source maps. Both `import` and `require` load these files, so a program has one
 * copy of each class. esbuild shares code only between ES modules, so each file is converted afterwards.
 * The modules may import only what `manifest` declares. Returns the packages of which the folder has copies.
 */
export async function bundleAsCommonJs(folder, modules, manifest, threads = { inputs: [], define: {} }) {
  const inject = [join(root, "scripts", "build", "real-timers.mjs")];
  const options = { inject, define: stamped(), sourcemap: "inline", write: false };
  const { outputFiles, metafile } = await split(folder, modules, manifest, options);
  mkdirSync(folder, { recursive: true });
  const inputs = [...threads.inputs, ...Object.keys(metafile.inputs)];
  writeFileSync(join(folder, "LICENSES.txt"), licensesOf(inputs));
  for (const { path, text } of outputFiles) {
    const name = basename(path);
    const { code, map } = await transform(text, {
      ...shared,
      format: "cjs",
      // With this extension, a default import of a package has the meaning that it has in Node.
      sourcefile: name.replace(/js$/, "mjs"),
      sourcemap: "external",
      // Before the split, esbuild would put the threads into a file that the client imports, too.
      define: { "import.meta.url": "moduleUrl", ...(text.includes("BUNDLED_THREADS") && threads.define) },
      // The client must not need `__filename`, which a user's bundle lacks if it is an ES module.
      banner: `"use strict"; ${text.includes("import.meta.url") ? MODULE_URL : ""}`,
      // Jest has no `import()`.
      supported: { "dynamic-import": false },
    });
    writeFileSync(path, `${code}//# sourceMappingURL=${name}.map\n`);
    writeFileSync(`${path}.map`, map);
  }
  await build({
    ...shared,
    absWorkingDir: root,
    entryPoints: [join(root, "scripts", "build", "grpc-js.cjs")],
    outdir: folder,
    bundle: true,
    format: "cjs",
    packages: "external",
  });
  markAsCommonJs(folder);
  return packagesOf(inputs);
}

export function markAsCommonJs(folder) {
  writeFileSync(join(folder, "package.json"), '{ "type": "commonjs" }\n');
}

async function split(folder, modules, manifest, options) {
  const entries = Object.entries(modules).map(([name, module]) => [name, `./${module}.ts`]);
  return await build({
    ...shared,
    ...options,
    absWorkingDir: root,
    entryPoints: Object.fromEntries(entries),
    outdir: folder,
    bundle: true,
    splitting: true,
    format: "esm",
    metafile: true,
    plugins: [importPackages(manifest)],
  });
}

/** Keeps all packages but those of COPIED as imports, and refuses those that users do not install. */
function importPackages({ dependencies, peerDependencies }) {
  const installed = Object.keys({ ...dependencies, ...peerDependencies });
  return {
    name: "import-packages",
    setup(bundler) {
      bundler.onResolve({ filter: /^[@a-z]/ }, ({ path, kind }) => {
        const isImported = (name) => `${path}/`.startsWith(`${name}/`);
        if (kind === "entry-point" || path.startsWith("node:") || COPIED.some(isImported)) return undefined;
        if (path === "@grpc/grpc-js") return { path: "./grpc-js.js", external: true };
        if (installed.some(isImported)) return { path, external: true };
        return { errors: [{ text: `users do not install ${path}: add it to the dependencies` }] };
      });
    },
  };
}

/** Includes all packages but those of LEFT_OUT. */
export function packages() {
  return {
    name: "packages",
    setup(bundler) {
      bundler.onResolve({ filter: /^[@a-z]/ }, ({ path }) =>
        LEFT_OUT.includes(path) ? { path, namespace: "left-out" } : undefined,
      );
      bundler.onLoad({ filter: /./, namespace: "left-out" }, ({ path }) => ({
        contents: `module.exports = undefined; throw new Error("Quorate does not contain ${path}");`,
      }));
    },
  };
}

/** Returns the folder of the package that contains the file, unless it is a file of Quorate. */
function packageOf(file) {
  // The clone itself may be below a folder node_modules.
  const path = /^\.\.|node_modules/.test(relative(root, file)) ? file.replaceAll("\\", "/") : "";
  return /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0];
}

function foldersOf(files) {
  return [...new Set(files.flatMap((file) => packageOf(resolve(root, file)) ?? []))].sort();
}

/** Returns the packages that contain the files. */
export function packagesOf(files) {
  return foldersOf(files).map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    return { name, version, license };
  });
}

const PROTOCOL_NOTICE = `The protocol definitions of this program follow those of etcd (Copyright The etcd Authors) and of gRPC's health service
(Copyright The gRPC Authors). Both are licensed under the Apache License, Version 2.0.
`;

export function licensesOf(files) {
  const texts = foldersOf(files).map((folder) => {
    const { name, version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const noticesIn = (path) =>
      readdirSync(path).flatMap((file) => (/^(licen[cs]e|notice)/i.test(file) ? join(path, file) : []));
    const own = noticesIn(folder);
    // The packages of the AWS SDK come from one repository with one license, and a few lack its file.
    const notices = own.length === 0 && name.startsWith("@aws-sdk/") ? noticesIn(join(folder, "../client-s3")) : own;
    if (notices.length === 0) throw new Error(`${name} has no license file, so it must not be in a bundle`);
    const text = notices.map((file) => readFileSync(file, "utf8")).join("\n");
    return `This program contains ${name} ${version}, under this license:\n\n${text}`;
  });
  return [...texts, PROTOCOL_NOTICE].join("\n\n");
}
