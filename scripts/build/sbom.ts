/**
 * The software bill of materials of the single executable, in CycloneDX 1.6. It lists what the build has put in.
 * package.json does not say that: many bundled packages are `devDependencies`, which scanners skip.
 */
import { createHash, randomUUID } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";

export interface Part {
  readonly name: string;
  readonly version: string;
  /** An SPDX expression. */
  readonly license?: string;
}

interface NativeModule {
  readonly file: string;
  /** The package that has the file. */
  readonly owner: Part;
  readonly crates: readonly Part[];
  /** C++ code, by the name of its repository on GitHub. */
  readonly vendored: readonly Part[];
}

export interface Contents {
  readonly program: Part;
  readonly executable: string;
  /** `process.versions` of the embedded Node. */
  readonly versions: { readonly node: string; readonly [library: string]: string | undefined };
  readonly packages: readonly Part[];
  readonly native: readonly NativeModule[];
}

interface Component {
  readonly "bom-ref": string;
  readonly [field: string]: unknown;
}

/** These entries of `process.versions` are versions of interfaces and data. */
const NO_LIBRARIES = ["node", "modules", "napi", "cldr", "tz", "unicode"];
const NPM_PACKAGES_OF_NODE = ["acorn", "amaro", "undici"];

/** Licenses of code within a package that its package.json does not name. bcrypt has bcrypt.cc and blowfish.cc from OpenBSD. */
const INNER_LICENSES: ReadonlyMap<string, string> = new Map([["bcrypt", "ISC AND BSD-4-Clause"]]);

export const FORMAT = { bomFormat: "CycloneDX", specVersion: "1.6", version: 1 };

/** Components and their parts. A component is listed once, even if several others contain it. */
export class ComponentTree {
  readonly #components = new Map<string, Component>();
  readonly #children = new Map<string, Set<string>>();

  /** Returns the reference of the child. */
  add(parent: string, child: Component): string {
    const ref = child["bom-ref"];
    this.#components.set(ref, { ...this.#components.get(ref), ...child });
    this.#children.set(parent, (this.#children.get(parent) ?? new Set<string>()).add(ref));
    return ref;
  }

  lists() {
    return {
      components: [...this.#components.values()],
      dependencies: [...this.#children].map(([ref, refs]) => ({ ref, dependsOn: [...refs] })),
    };
  }
}

export function sbomOf({ program, executable, versions, packages, native }: Contents) {
  const tree = new ComponentTree();
  const whole = { ...library("generic", program), type: "application", hashes: hashesOf(executable) };
  const top = whole["bom-ref"];

  const node = tree.add(top, {
    ...library("generic", { name: "node", version: versions.node, license: "MIT" }),
    type: "application",
    // Scanners find the advisories of Node by this name.
    cpe: `cpe:2.3:a:nodejs:node.js:${versions.node}:*:*:*:*:*:*:*`,
  });
  for (const [name, version] of Object.entries(versions)) {
    if (!version || NO_LIBRARIES.includes(name)) continue;
    tree.add(node, library(NPM_PACKAGES_OF_NODE.includes(name) ? "npm" : "generic", { name, version }));
  }
  for (const part of packages) tree.add(top, library("npm", part));
  const modules = native.map(({ file, owner, crates, vendored }) => {
    const name = `native/${basename(file)}`;
    const module = tree.add(tree.add(top, library("npm", owner)), {
      type: "file",
      "bom-ref": name,
      name,
      hashes: hashesOf(file),
    });
    for (const part of crates) tree.add(module, library("cargo", part));
    for (const part of vendored) tree.add(module, library("github", part));
    return module;
  });

  return {
    ...FORMAT,
    serialNumber: `urn:uuid:${randomUUID()}`,
    metadata: { timestamp: new Date().toISOString(), component: whole },
    ...tree.lists(),
    // A binary does not record all of its parts.
    compositions: [{ aggregate: "incomplete", dependencies: [node, ...modules] }],
  };
}

/** Returns the C++ libraries in the classic-level that is installed in `root`. */
export function levelParts(root: string): Part[] {
  const sources = join(root, "node_modules", "classic-level", "deps");
  const level = readdirSync(join(sources, "leveldb")).find((name) => name.startsWith("leveldb-"));
  const header = readFileSync(join(sources, "snappy/linux/snappy-stubs-public.h"), "utf8");
  const snappy = header.match(/(?<=#define SNAPPY_(MAJOR|MINOR|PATCHLEVEL) )\d+/g);
  if (level === undefined || snappy === null) throw new Error(`${sources} names no version of LevelDB or Snappy`);
  return [
    { name: "google/leveldb", version: level.replace("leveldb-", ""), license: "BSD-3-Clause" },
    { name: "google/snappy", version: snappy.join("."), license: "BSD-3-Clause" },
  ];
}

export function library(ecosystem: string, { name, version, license }: Part): Component {
  const purl = `pkg:${ecosystem}/${name.split("/").map(encodeURIComponent).join("/")}@${encodeURIComponent(version)}`;
  const inner = ecosystem === "npm" && INNER_LICENSES.get(name);
  const expression = inner ? `${license} AND ${inner}` : license;
  const licenses = typeof license === "string" && { licenses: [{ expression }] };
  return { type: "library", "bom-ref": purl, name, version, purl, ...licenses };
}

function hashesOf(file: string) {
  return [{ alg: "SHA-256", content: createHash("sha256").update(readFileSync(file)).digest("hex") }];
}
