/** Writes the type declarations for programs that use the packages. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { root, run } from "../ensure.mjs";
import { library } from "./modules.mjs";

const RELATIVE_IMPORT = /(\bfrom |\bimport\(|^import )"(\.{1,2}\/[^"]+)\.[jt]s"/gm;

/** With these, a program needs no `types` and no `lib` in its tsconfig.json. */
const REFERENCES = '/// <reference types="node" />\n/// <reference lib="esnext.disposable" />\n';

/**
 * Returns the declarations that these modules need, by their paths in `folder`. They import each other as .js files, which
 * older versions of TypeScript understand, too.
 */
function typesOf(folder, modules) {
  const found = new Map();
  const waiting = modules.map((module) => normalize(module));
  for (let module = waiting.pop(); module !== undefined; module = waiting.pop()) {
    const path = `${module}.d.ts`;
    if (found.has(path)) continue;
    const text = readFileSync(join(folder, path), "utf8");
    for (const [, , target] of text.matchAll(RELATIVE_IMPORT)) waiting.push(join(dirname(module), target));
    found.set(path, REFERENCES + text.replace(RELATIVE_IMPORT, '$1"$2.js"'));
  }
  return found;
}

/** Replaces the folder by the declarations that these modules need. It checks no types, because `npm run check` does. */
export function writeTypes(folder, modules) {
  rmSync(folder, { recursive: true, force: true });
  const words = ["-p", "tsconfig.build.json", "--noCheck", "--singleThreaded", "--declarationDir", folder];
  // The compiler prints its errors on stdout, where `npm pack` prints its result.
  run(process.execPath, [join(root, "node_modules", "typescript", "bin", "tsc"), ...words], {
    stdio: ["ignore", 2, 2],
  });
  const kept = typesOf(folder, modules);
  for (const path of readdirSync(folder, { recursive: true })) {
    if (path.endsWith(".ts") && !kept.has(path)) rmSync(join(folder, path));
  }
  for (const [path, text] of kept) writeFileSync(join(folder, path), text);
}

export function writePackageTypes() {
  const folder = join(root, "dist", "types");
  writeTypes(folder, Object.values(library));
  writeFileSync(join(folder, "package.json"), '{ "type": "commonjs" }\n');
}
