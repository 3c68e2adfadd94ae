/**
 * Packs the client alone, as the package quorate-client: it is small, and needs no native code.
 *
 * usage: node scripts/pack-client.mjs [DIRECTORY]   where the packed file goes; the default is the current directory
 */
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { library } from "./build/modules.mjs";
import { writeTypes } from "./build/types.mjs";
import { ensure, load, root, run } from "./ensure.mjs";

ensure();
// These need esbuild and tsx, which a fresh clone has only now.
const { bundleAsCommonJs } = await import("./build/bundler.mjs");
const { writePackageSbom } = await load("scripts/build/package-sbom.ts");
const { checkLinks } = await load("scripts/manual/links.ts");

const DEPENDENCIES = ["@grpc/grpc-js", "@types/node", "msgpackr"];
const modules = { client: library.client, "message-pack": library["message-pack"] };
const folder = join(root, "dist", "quorate-client");
const destination = resolve(process.argv[2] ?? ".");

const main = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const typeFile = (name) => `./types/${modules[name]}.d.ts`;
const entry = (name) => ({ types: typeFile(name), default: `./library/${name}.js` });
const description = {
  name: "quorate-client",
  version: main.version,
  description: "A typed client for Quorate, etcd and other clusters that speak etcd's v3 API",
  keywords: main.keywords,
  license: main.license,
  type: "commonjs",
  engines: main.engines,
  main: entry("client").default,
  types: typeFile("client"),
  typesVersions: { "*": { "message-pack": [typeFile("message-pack")] } },
  exports: { ".": entry("client"), "./message-pack": entry("message-pack"), "./package.json": "./package.json" },
  dependencies: Object.fromEntries(DEPENDENCIES.map((name) => [name, main.dependencies[name]])),
};

rmSync(folder, { recursive: true, force: true });
const copies = await bundleAsCommonJs(join(folder, "library"), modules, description);
writeTypes(join(folder, "types"), Object.values(modules));
writeFileSync(join(folder, "package.json"), `${JSON.stringify(description, undefined, 2)}\n`);
writePackageSbom(folder, "quorate-client.cdx.json", { library: copies });
copyFileSync(join(root, "LICENSE"), join(folder, "LICENSE"));
writeFileSync(join(folder, "README.md"), readme());
mkdirSync(join(folder, "docs"));
for (const name of ["library.md", "api.md"]) writeFileSync(join(folder, "docs", name), page(name));
checkLinks(folder, ["README.md", "docs/library.md", "docs/api.md"]);
mkdirSync(destination, { recursive: true });
run("npm", ["pack", "--silent", "--pack-destination", destination], { cwd: folder });

/** A page of the manual, with the imports of this package. */
function page(name) {
  return readFileSync(join(root, "docs", name), "utf8").replaceAll("quorate/client", "quorate-client");
}

/** The part of the manual about the client. */
function readme() {
  const [, section] = /(\n## Three common tasks\n.*\n## The client\n.*?)\n## /s.exec(page("library.md")) ?? [];
  if (section === undefined)
    throw new Error(
      'docs/library.md needs the sections "Three common tasks" and "The client", which are the README of the package',
    );
  return `# quorate-client\n\n${description.description}.
This package also contains the [API reference](docs/api.md) and the [manual of the whole library](docs/library.md).
${section.replaceAll("](api.md", "](docs/api.md")}`;
}
