/**
 * The software bill of materials of a package for npm. Its components are the code of others in the packed file. The versions
 * of the dependencies are unknown until a user installs them, so these are only properties, with their ranges.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ComponentTree, FORMAT, levelParts, library, type Part } from "./sbom.ts";

interface Manifest extends Part {
  readonly dependencies: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly bundleDependencies?: readonly string[];
}

interface LockFile {
  readonly packages: Readonly<Record<string, Omit<Part, "name"> & { readonly inBundle?: boolean }>>;
}

/** `root` is the folder of the package. `copies` has the packages that the bundles in each of its folders contain. */
export function writePackageSbom(root: string, path: string, copies: Readonly<Record<string, readonly Part[]>>): void {
  const manifest: Manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const whole = library("npm", manifest);
  const top = whole["bom-ref"];
  const tree = new ComponentTree();
  const folders = { ...copies, node_modules: manifest.bundleDependencies === undefined ? [] : packedModules(root) };
  for (const [name, parts] of Object.entries(folders)) {
    if (parts.length === 0) continue;
    const folder = tree.add(top, { type: "file", "bom-ref": name, name });
    for (const part of parts) {
      const owner = tree.add(folder, library("npm", part));
      if (part.name !== "classic-level") continue;
      for (const vendored of levelParts(root)) tree.add(owner, library("github", vendored));
    }
  }
  const properties = Object.entries({ ...manifest.dependencies, ...manifest.optionalDependencies }).map(
    ([name, range]) => ({ name: "quorate:dependency", value: `${name}@${range}` }),
  );
  const sbom = {
    ...FORMAT,
    metadata: { component: { ...whole, properties } },
    ...tree.lists(),
    compositions: [{ aggregate: "incomplete", dependencies: [top] }],
  };
  writeFileSync(join(root, path), `${JSON.stringify(sbom, null, 2)}\n`);
}

/** Returns the `bundleDependencies` and their own dependencies. */
function packedModules(root: string): Part[] {
  const { packages }: LockFile = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
  return Object.entries(packages)
    .filter(([, { inBundle }]) => inBundle)
    .map(([path, entry]) => ({ name: path.replace(/^.*node_modules\//, ""), ...entry }));
}
