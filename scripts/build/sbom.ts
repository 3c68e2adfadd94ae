/**
 * The software bill of materials of the single executable, in CycloneDX 1.6. It lists what the build has put in.
 * package.json does not say that: many bundled packages are `devDependencies`, which scanners skip.
 */
import { createHash, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename } from "node:path";

interface Part {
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

export function sbomOf({ program, executable, versions, packages, native }: Contents) {
  const components = new Map<string, Component>();
  const children = new Map<string, Set<string>>();
  const add = (parent: string, child: Component): string => {
    const ref = child["bom-ref"];
    components.set(ref, { ...components.get(ref), ...child });
    children.set(parent, (children.get(parent) ?? new Set<string>()).add(ref));
    return ref;
  };
  const whole = { ...library("generic", program), type: "application", hashes: hashesOf(executable) };
  const top = whole["bom-ref"];

  const node = add(top, {
    ...library("generic", { name: "node", version: versions.node, license: "MIT" }),
    type: "application",
    // Scanners find the advisories of Node by this name.
    cpe: `cpe:2.3:a:nodejs:node.js:${versions.node}:*:*:*:*:*:*:*`,
  });
  for (const [name, version] of Object.entries(versions)) {
    if (!version || NO_LIBRARIES.includes(name)) continue;
    add(node, library(NPM_PACKAGES_OF_NODE.includes(name) ? "npm" : "generic", { name, version }));
  }
  for (const part of packages) add(top, library("npm", part));
  const modules = native.map(({ file, owner, crates, vendored }) => {
    const name = `native/${basename(file)}`;
    const module = add(add(top, library("npm", owner)), {
      type: "file",
      "bom-ref": name,
      name,
      hashes: hashesOf(file),
    });
    for (const part of crates) add(module, library("cargo", part));
    for (const part of vendored) add(module, library("github", part));
    return module;
  });

  return {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    serialNumber: `urn:uuid:${randomUUID()}`,
    version: 1,
    metadata: { timestamp: new Date().toISOString(), component: whole },
    components: [...components.values()],
    dependencies: [...children].map(([ref, refs]) => ({ ref, dependsOn: [...refs] })),
    // A binary does not record all of its parts.
    compositions: [{ aggregate: "incomplete", dependencies: [node, ...modules] }],
  };
}

function library(ecosystem: string, { name, version, license }: Part): Component {
  const purl = `pkg:${ecosystem}/${name.split("/").map(encodeURIComponent).join("/")}@${encodeURIComponent(version)}`;
  const licenses = typeof license === "string" && { licenses: [{ expression: license }] };
  return { type: "library", "bom-ref": purl, name, version, purl, ...licenses };
}

function hashesOf(file: string) {
  return [{ alg: "SHA-256", content: createHash("sha256").update(readFileSync(file)).digest("hex") }];
}
