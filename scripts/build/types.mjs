/** Prepares the type declarations that tsc has written, for programs that use the package. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";

const RELATIVE_IMPORT = /(\bfrom |\bimport\(|^import )"(\.{1,2}\/[^"]+)\.[jt]s"/gm;

/** With these, a program needs no `types` and no `lib` in its tsconfig.json. */
const REFERENCES = '/// <reference types="node" />\n/// <reference lib="esnext.disposable" />\n';

/**
 * Returns the declarations that these modules need, by their paths in `folder`. They import each other as .js files, which
 * older versions of TypeScript understand, too. The declarations in `folder` may already be prepared.
 */
export function typesOf(folder, modules) {
  const found = new Map();
  const waiting = modules.map((module) => normalize(module));
  for (let module = waiting.pop(); module !== undefined; module = waiting.pop()) {
    const path = `${module}.d.ts`;
    if (found.has(path)) continue;
    const text = readFileSync(join(folder, path), "utf8").replace(REFERENCES, "");
    for (const [, , target] of text.matchAll(RELATIVE_IMPORT)) waiting.push(join(dirname(module), target));
    found.set(path, REFERENCES + text.replace(RELATIVE_IMPORT, '$1"$2.js"'));
  }
  return found;
}

/** Removes all other declarations from the folder. */
export function keepTypes(folder, modules) {
  const kept = typesOf(folder, modules);
  for (const path of readdirSync(folder, { recursive: true })) {
    if (path.endsWith(".ts") && !kept.has(path)) rmSync(join(folder, path));
  }
  for (const [path, text] of kept) writeFileSync(join(folder, path), text);
}
