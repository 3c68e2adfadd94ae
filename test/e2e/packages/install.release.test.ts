import { cp, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { sbomOf } from "../../../scripts/build/sbom.ts";
import { brokenLinks } from "../../../scripts/manual/links.ts";
import { testCluster } from "../../../src/embed/test-cluster.ts";
import { freePlaces, MemberProcess, memberAt, type Place, root } from "../../support/cluster.ts";
import { etcdctl, run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";
import { MODULE_SYSTEMS, runProgram, writeProgram } from "./module-systems.ts";
import {
  cloneInto,
  emptyFolder,
  install,
  installTools,
  npm,
  type Packed,
  pack,
  succeed,
  type Tools,
} from "./packed.ts";

const TIMEOUT_MS = 900_000;

const MANUAL = ["docs/library.md", "docs/api.md"];

const PEERS = { "@types/node": "20.19.43" };

/** grpc-js and msgpackr bring these. Quorate works without their scripts. */
const WITH_SCRIPTS = ["msgpackr-extract", "protobufjs"];

let directory: string;
let clone: string;
let packed: Packed;
let packedClient: string;
let tools: Tools;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-install-"));
  clone = cloneInto(directory);
  [packed, tools] = await Promise.all([pack(clone), installTools(directory)]);
  packedClient = join(clone, (await succeed(clone, process.execPath, "scripts/pack-client.mjs")).stdout.trim());
}, TIMEOUT_MS);
afterAll(() => rm(directory, { recursive: true, force: true }));

/** Starts the installed program and uses it with etcdctl. */
async function serves(folder: string): Promise<void> {
  const [place] = (await freePlaces(1)) as [Place];
  const { name, dataDir, clientPort, peerPort, flags } = memberAt(folder, place, `m1=http://127.0.0.1:${place.peer}`);
  const member = new MemberProcess(
    name,
    dataDir,
    clientPort,
    peerPort,
    flags,
    join(folder, "node_modules/.bin/quorate"),
  );
  member.start();
  try {
    await member.ready();
    expect(await etcdctl([member.endpoint], "put", "greeting", "hello")).toBe("OK\n");
    expect(await etcdctl([member.endpoint], "get", "greeting")).toBe("greeting\nhello\n");
  } finally {
    if (member.running) process.kill(member.pid, "SIGTERM");
  }
  await until("the member stops", () => member.log.includes("closed etcd server"));
}

/** Returns the names of the installed packages whose install scripts npm would run. */
async function withInstallScripts(folder: string): Promise<string[]> {
  const { packages } = JSON.parse(await readFile(join(folder, "package-lock.json"), "utf8")) as {
    packages: Record<string, { hasInstallScript?: boolean; inBundle?: boolean }>;
  };
  return Object.entries(packages).flatMap(([path, entry]) =>
    entry.hasInstallScript && !entry.inBundle ? [basename(path)] : [],
  );
}

/** Returns a new project that has answered npm's question about install scripts, as the manual says. */
async function projectWithoutScripts(name: string): Promise<string> {
  const folder = await emptyFolder(directory, name);
  const allowScripts = Object.fromEntries(WITH_SCRIPTS.map((each) => [each, false]));
  await writeFile(join(folder, "package.json"), JSON.stringify({ allowScripts }));
  return folder;
}

const readJson = async (...path: string[]) => JSON.parse(await readFile(join(...path), "utf8"));

/** Returns the packages whose code is in the bundles of a folder. esbuild writes the path of each module into its code. */
async function copiesIn(folder: string): Promise<string[]> {
  const names = (await readdir(folder)).filter((name) => name.endsWith(".js"));
  const code = (await Promise.all(names.map((name) => readFile(join(folder, name), "utf8")))).join();
  const threads = (code.match(/H4sI[\w+/]{1000,}/g) ?? []).map((text) => gunzipSync(Buffer.from(text, "base64")));
  return [...new Set([code, ...threads].join().match(/(?<=(\/\/ |")node_modules\/)(@[\w.-]+\/)?[\w.-]+/g))];
}

describe("the packed file of quorate", { timeout: TIMEOUT_MS }, () => {
  let folder: string;
  let warnings: string;

  beforeAll(async () => {
    folder = join(directory, "service");
    await cp(join(root, "examples/service"), folder, { recursive: true });
    warnings = await install(folder, "--ignore-scripts", packed.file, "@types/node@20.19.43");
  }, TIMEOUT_MS);

  test("contains only what a user needs", () => {
    const needed = [
      /^(LICENSE|README\.md|package\.json|(bin|entries|systemd)\/[a-z.-]+)$/,
      /^dist\/(program|library)\/([^/]+\.js|LICENSES\.txt)$/,
      /^dist\/program\/((main|local|serve|prepare)\.cache|(bundled|package)\.json)$/,
      /^dist\/library\/([^/]+\.js\.map|package\.json)$/,
      /^dist\/quorate\.cdx\.json$/,
      /^docs\/(library|api)\.md$/,
      /^dist\/types\/(.+\.d\.ts|package\.json)$/,
    ];
    const own = packed.content.filter((path) => !path.startsWith("node_modules/"));
    expect(own.filter((path) => !needed.some((pattern) => pattern.test(path)))).toEqual([]);
    expect(own).toEqual(expect.arrayContaining(["dist/program/LICENSES.txt", "dist/library/LICENSES.txt"]));
  });

  test("has the README, the library's manual and its reference, whose links work there", () => {
    expect(brokenLinks(join(folder, "node_modules/quorate"), ["README.md", ...MANUAL])).toEqual([]);
  });

  test("leaves the files of the clone as they were", async () => {
    expect((await succeed(clone, "git", "status", "--porcelain")).stdout).toBe("");
  });

  test("has an SBOM that lists the packages in each of its folders", async () => {
    const installed = join(folder, "node_modules/quorate");
    const sbom: ReturnType<typeof sbomOf> = await readJson(installed, "dist/quorate.cdx.json");
    const partsOf = (parent: string) => {
      const refs = sbom.dependencies.find(({ ref }) => ref === parent)?.dependsOn;
      return sbom.components.filter((component) => refs?.includes(component["bom-ref"]));
    };
    const namesIn = (parent: string) => partsOf(parent).map(({ name }) => name);
    for (const bundles of ["dist/program", "dist/library"]) {
      const copies = await copiesIn(join(installed, bundles));
      expect(copies).toContain("@smithy/core");
      expect(namesIn(bundles)).toEqual(expect.arrayContaining(copies));
    }
    for (const name of ["@grpc/grpc-js", "msgpackr", "pino", "yaml"]) {
      expect(namesIn("dist/program")).toContain(name);
      expect(namesIn("dist/library")).not.toContain(name);
      expect((await readJson(installed, "package.json")).dependencies[name]).toMatch(/^[~^]/);
    }
    const manifests = packed.content.filter((path) => /node_modules\/(@[^/]+\/)?[^/]+\/package\.json$/.test(path));
    const modules = await Promise.all(manifests.map((path) => readJson(installed, path)));
    const versionsOf = (parts: Record<string, unknown>[]) =>
      parts.map(({ name, version }) => `${name} ${version}`).sort();
    expect(versionsOf(partsOf("node_modules"))).toEqual(versionsOf(modules));
    expect(sbom.components.map(({ name }) => name)).toContain("google/leveldb");
  });

  test("installs without a warning and with --ignore-scripts, and its program serves", async () => {
    expect(warnings).toBe("");
    expect(await withInstallScripts(folder)).toEqual(WITH_SCRIPTS);
    await serves(folder);
  });

  test("has types for the programs of the manual, and source maps for their stacks", async () => {
    const page = await readFile(join(root, "docs/library.md"), "utf8");
    const programs = [...page.matchAll(/^```ts\n([\s\S]*?)^```$/gm)]
      .map(([, text = ""]) => text)
      .filter((text) => !text.includes("testcontainers"));
    for (const [i, text] of programs.entries()) await writeFile(join(folder, `page${i}.ts`), text);
    const options = ["--module", "nodenext", "--target", "es2022", "--lib", "es2023", "--noEmit"];
    const strict = ["--strict", "--exactOptionalPropertyTypes"];
    const names = programs.map((_, i) => `page${i}.ts`);
    await succeed(folder, join(root, "node_modules/.bin/tsc"), ...options, ...strict, ...names);

    const failing = ["--enable-source-maps", "--eval", 'require("quorate/client").connect([])'];
    expect((await run(process.execPath, failing, { cwd: folder })).stderr).toMatch(/ at .*src.client.[\w-]+\.ts:\d+/);
  });

  test("passes the tests of the example", async () => {
    expect((await npm(folder, "test")).stdout).toMatch(/^(#|ℹ) pass 4$/m);
  });
});

describe("the packed file of quorate-client", { timeout: TIMEOUT_MS }, () => {
  test("has the library's manual and reference, whose links and imports work there", async () => {
    const folder = await emptyFolder(directory, "client-manual");
    await succeed(folder, "tar", "-xzf", packedClient, "--strip-components=1");
    const pages = ["README.md", ...MANUAL];
    expect(brokenLinks(folder, pages)).toEqual([]);
    for (const page of pages) expect(await readFile(join(folder, page), "utf8")).not.toContain("quorate/client");
  });

  test("contains no other package, and its SBOM says so", async () => {
    const folder = await emptyFolder(directory, "client-sbom");
    await succeed(folder, "tar", "-xzf", packedClient, "--strip-components=1");
    expect(await copiesIn(join(folder, "library"))).toEqual([]);
    const { metadata, components } = await readJson(folder, "quorate-client.cdx.json");
    const { version, dependencies } = await readJson(folder, "package.json");
    expect([metadata.component.purl, components]).toEqual([`pkg:npm/quorate-client@${version}`, []]);
    const value = `@grpc/grpc-js@${dependencies["@grpc/grpc-js"]}`;
    expect(metadata.component.properties).toContainEqual({ name: "quorate:dependency", value });
  });

  test("installs without a warning, is small, needs no native code, and is a client", async () => {
    const folder = await projectWithoutScripts("client");
    expect(await install(folder, "--omit=optional", packedClient)).toBe("");
    expect(await withInstallScripts(folder)).toEqual(WITH_SCRIPTS);
    const installed = await readdir(join(folder, "node_modules"), { recursive: true });
    expect(installed.filter((path) => path.endsWith(".node"))).toEqual([]);
    const sizeOf = async (paths: string[]) => {
      const files = await Promise.all(paths.map((path) => stat(join(folder, "node_modules", path))));
      return files.reduce((sum, { size }) => sum + size, 0);
    };
    expect(await sizeOf(installed.filter((path) => path.startsWith("quorate-client")))).toBeLessThan(2e6);
    expect(await sizeOf(installed)).toBeLessThan(18e6);
    const program = `
      import { connect } from "quorate-client";
      const db = connect(process.argv[2]);
      await db.put("k", "v");
      console.log((await db.get("k")).value);
      db.close();
    `;
    await writeFile(join(folder, "program.mjs"), program);
    await using cluster = await testCluster();
    const result = await run(process.execPath, ["program.mjs", cluster.endpoints[0] ?? ""], { cwd: folder });
    expect(result).toEqual({ code: 0, stdout: "v\n", stderr: "" });
  });
});

test.concurrent.each(["npm", "pnpm 10", "Yarn 1", "Yarn 4"] as const)(
  "both packages work with %s and each module system",
  { timeout: TIMEOUT_MS },
  async (manager) => {
    const folder = await emptyFolder(directory, manager.replace(" ", "-"));
    const packages = { quorate: `file:${packed.file}`, "quorate-client": `file:${packedClient}`, ...PEERS };
    await tools.managers[manager](folder, packages);
    // The declarations are the same each time, so the compiler checks them with one package manager only.
    const programs = await Promise.all(
      MODULE_SYSTEMS.map((system) => writeProgram(folder, system, { skipLibCheck: manager !== "npm" })),
    );
    // One process compiles all programs, because the start of the compiler takes most of its time.
    await succeed(folder, process.execPath, tools.tsc, "--build", ...programs);
    for (const [i, system] of MODULE_SYSTEMS.entries()) await runProgram(programs[i] as string, system, tools);
  },
);

describe.concurrent("an installation from a git URL", { timeout: TIMEOUT_MS }, () => {
  test("builds with npm", async () => {
    const folder = await emptyFolder(directory, "git");
    await install(folder, `git+${pathToFileURL(clone)}`);
    await serves(folder);
  });

  test("has a client with pnpm, and says what to do for members", async () => {
    const folder = await emptyFolder(directory, "git-pnpm");
    await writeFile(join(folder, "pnpm-workspace.yaml"), "dangerouslyAllowAllBuilds: true\n");
    await tools.managers["pnpm 10"](folder, { quorate: `git+${pathToFileURL(clone)}` });
    await succeed(folder, process.execPath, "--eval", 'require("quorate/client")');
    const { code, stderr } = await run(process.execPath, ["--eval", 'require("quorate/testing")'], { cwd: folder });
    expect([code, stderr]).toEqual([1, expect.stringMatching(/quorate lacks classic-level, .*\nRun `npm pack`/)]);
  });

  test("says what to do after --ignore-scripts", async () => {
    const folder = await emptyFolder(directory, "git-no-scripts");
    await install(folder, "--ignore-scripts", `git+${pathToFileURL(clone)}`);
    for (const words of [
      ["--eval", 'require("quorate")'],
      ["--input-type=module", "--eval", 'import { connect } from "quorate/client"'],
      ["node_modules/quorate/bin/quorate"],
    ]) {
      const { code, stderr } = await run(process.execPath, words, { cwd: folder });
      expect([code, stderr]).toEqual([1, expect.stringMatching(/quorate is not built, because .*\nRun `npm /)]);
    }
  });
});

test("both packages are ready to be published", { timeout: TIMEOUT_MS }, async () => {
  // The packed files are the result of the scripts, so they need not run again.
  for (const folder of [clone, join(clone, "dist/quorate-client")]) {
    const { stderr } = await npm(folder, "publish", "--dry-run", "--ignore-scripts", "--offline");
    expect(stderr.split("\n").filter((line) => /^npm warn/i.test(line) && !line.includes("logged in"))).toEqual([]);
  }
});

test("the two package files alone install", { timeout: TIMEOUT_MS }, async () => {
  const folder = await emptyFolder(directory, "production");
  for (const name of ["package.json", "package-lock.json"]) await cp(join(clone, name), join(folder, name));
  await npm(folder, "ci", "--omit=dev", "--prefer-offline", "--no-audit", "--no-fund");
  expect(await readdir(join(folder, "node_modules"))).toContain("classic-level");
});
