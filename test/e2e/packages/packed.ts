import { execFileSync } from "node:child_process";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import { root } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";

/** An installation from git also installs the devDependencies, which takes minutes on a busy machine. */
const INSTALL_MS = 540_000;

/** The installation of this project has filled npm's cache, so most installations here need no network. */
const INSTALL = ["install", "--prefer-offline", "--no-audit", "--no-fund"];

const TOOLS = ["pnpm@10.34.10", "yarn@1.22.22", "@yarnpkg/cli-dist@4.19.0", "jest@30.5.2", "typescript@5.9.3"];

export function cloneInto(directory: string): string {
  const clone = join(directory, "clone");
  execFileSync("git", ["clone", "--quiet", root, clone]);
  return clone;
}

/** Runs a program without the settings that an outer `npm test` passes on in the environment, and expects success. */
export async function succeed(cwd: string, program: string, ...args: string[]) {
  const inherited = Object.keys(process.env).filter((name) => /^(npm_|VITEST)/.test(name));
  const env = Object.fromEntries(inherited.map((name) => [name, undefined]));
  const result = await run(program, args, { cwd, env, timeoutMs: INSTALL_MS });
  expect(result.code, `${cwd}: ${program} ${args.join(" ")}\n${result.stdout}\n${result.stderr}`).toBe(0);
  return result;
}

export function npm(cwd: string, ...args: string[]) {
  return succeed(cwd, "npm", ...args);
}

/** Installs packages in a folder, and returns the warnings. `names` may also be files and URLs. */
export async function install(folder: string, ...names: string[]): Promise<string> {
  return (await npm(folder, ...INSTALL, "--no-update-notifier", ...names)).stderr;
}

export async function emptyFolder(directory: string, name: string): Promise<string> {
  const folder = join(directory, name);
  await mkdir(folder);
  return folder;
}

export interface Packed {
  readonly file: string;
  readonly content: readonly string[];
}

/** Packs the project in a fresh clone, which installs and builds. The packed file is in the folder of the clone. */
export async function pack(clone: string): Promise<Packed> {
  const [packed] = JSON.parse((await npm(clone, "pack", "--json", "--silent", "--prefer-offline")).stdout) as {
    readonly filename: string;
    readonly files: readonly { readonly path: string }[];
  }[];
  return { file: join(clone, packed?.filename ?? ""), content: packed?.files.map(({ path }) => path) ?? [] };
}

/** Makes the folder a project with these dependencies, and installs them. */
type Manager = (folder: string, dependencies: Readonly<Record<string, string>>) => Promise<void>;

export interface Tools {
  readonly managers: Readonly<Record<"npm" | "pnpm 10" | "Yarn 1" | "Yarn 4", Manager>>;
  readonly tsc: string;
  readonly jest: string;
  readonly vitest: string;
}

/** Installs the tools of users in a folder of their own, so that no project finds its packages there. */
export async function installTools(directory: string): Promise<Tools> {
  const folder = await emptyFolder(directory, "tools");
  await install(folder, "--ignore-scripts", "--no-bin-links", ...TOOLS);
  const tool = (path: string) => join(folder, "node_modules", path);
  const registry = (await npm(folder, "config", "get", "registry")).stdout.trim();
  const manager =
    (command: readonly [string, ...string[]], files: Record<string, string> = {}): Manager =>
    async (project, dependencies) => {
      const all = { ...files, "package.json": JSON.stringify({ private: true, dependencies }) };
      for (const [name, text] of Object.entries(all)) await writeFile(join(project, name), text);
      await succeed(project, ...command);
    };
  const node = process.execPath;
  const yarnSettings = {
    nodeLinker: "node-modules",
    npmRegistryServer: registry.replace(/\/$/, ""),
    unsafeHttpWhitelist: [new URL(registry).hostname],
    globalFolder: join(folder, "yarn4"),
    enableTelemetry: false,
    enableImmutableInstalls: false,
  };
  const pnpmFolders = ["--store-dir", join(folder, "pnpm"), "--cache-dir", join(folder, "pnpm-cache")];
  const yarnOptions = ["--registry", registry, "--cache-folder", join(folder, "yarn1"), "--non-interactive"];
  return {
    managers: {
      npm: manager(["npm", ...INSTALL]),
      "pnpm 10": manager([node, tool("pnpm/bin/pnpm.cjs"), "install", ...pnpmFolders]),
      "Yarn 1": manager([node, tool("yarn/bin/yarn.js"), "install", ...yarnOptions], {
        // Yarn unpacks while it downloads, so a busy machine exceeds its default timeout.
        ".yarnrc": `registry "${registry}"\ndisable-self-update-check true\nnetwork-timeout ${INSTALL_MS}\n`,
      }),
      "Yarn 4": manager([node, tool("@yarnpkg/cli-dist/bin/yarn.js"), "install"], {
        ".yarnrc.yml": JSON.stringify(yarnSettings),
        "yarn.lock": "",
      }),
    },
    tsc: tool("typescript/bin/tsc"),
    jest: tool("jest/bin/jest.js"),
    vitest: join(root, "node_modules/vitest/vitest.mjs"),
  };
}
