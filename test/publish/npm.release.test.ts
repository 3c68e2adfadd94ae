/** The tests run in order: each continues with the registry that the one before has left. */
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { emptyFolder, install, succeed } from "../e2e/packages/packed.ts";
import { freePort } from "../support/ports.ts";
import { npmToken, type Registry, startNpmRegistry } from "./registries.ts";
import { failure, Rehearsal, succeeded } from "./rehearsal.ts";

/** The owner renames one package, and the other keeps its default name. */
const [MAIN, CLIENT] = ["@owner/store", "quorate-client"];
const NAMES = [MAIN, CLIENT];
/** The names in imports and of the packed files, with the published name of each. */
const ALIASES = { quorate: MAIN, "quorate-client": CLIENT };

const rehearsal = new Rehearsal();
const { version, commit } = rehearsal;
let registry: Registry;
let settings: Record<string, string>;
let partialToken: string;

beforeAll(async () => {
  registry = await startNpmRegistry(rehearsal, { [MAIN]: "owner", [CLIENT]: "owner partial" });
  partialToken = await npmToken(registry, "partial");
  const NPM_TOKEN = await npmToken(registry, "owner");
  settings = { PUBLISH_NPM: `http://${registry.host}`, NPM_NAME: MAIN, NPM_TOKEN, NPM_PROVENANCE: "false" };
  // The user's settings name another registry, and have a valid login for this one. The script must use neither.
  const npmrc = `registry=http://127.0.0.1:${await freePort()}/\n//${registry.host}/:_authToken=${NPM_TOKEN}\n`;
  rehearsal.write("home/.npmrc", npmrc);

  // Only this step gets the user's environment, because it installs packages. It has no command that publishes.
  const user = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(npm_|VITEST)/.test(name)));
  succeeded(await rehearsal.step("npm-pack.sh", settings, { ...user, ...rehearsal.environment, HOME: user.HOME }));
});

afterAll(async () => {
  await registry?.stop();
  rehearsal.remove();
});

const publish = (changes = {}) => rehearsal.step("npm-publish.sh", { ...settings, ...changes });

async function published(): Promise<string[]> {
  const responses = await Promise.all(NAMES.map((name) => fetch(`http://${registry.host}/${name}/${version}`)));
  return NAMES.filter((_, i) => responses[i]?.ok);
}

test("publishes nothing with the user's own login", async () => {
  const result = await publish({ NPM_TOKEN: "" });
  expect(result).toMatchObject(failure("NPM_TOKEN or a trusted publisher must allow it"));
  expect(result.stderr).toContain("ENEEDAUTH");
  expect(await published()).toEqual([]);
});

test("asks for provenance by default, which npm refuses outside a workflow", async () => {
  expect(await publish({ NPM_PROVENANCE: "" })).toMatchObject(failure("provenance generation not supported"));
  expect(await published()).toEqual([]);
});

test("does not take a registry that is down for an empty one", async () => {
  const down = { ...settings, PUBLISH_NPM: `http://127.0.0.1:${await freePort()}` };
  const result = await rehearsal.step("npm-publish.sh", down, { npm_config_fetch_retries: "0" });
  expect(result).toMatchObject(failure("cannot find out whether"));
});

test("publishes the second package although the first fails, and completes the release later", async () => {
  expect(await publish({ NPM_TOKEN: partialToken })).toMatchObject(failure(`cannot publish ${MAIN}@${version}`));
  expect(await published()).toEqual([CLIENT]);
  expect(succeeded(await publish()).stderr).toContain(`${CLIENT}@${version} is already published`);
  expect(await published()).toEqual(NAMES);
  expect(succeeded(await publish()).stderr).toContain(`${MAIN}@${version} is already published`);
});

test("refuses a version that the registry has from another commit", async () => {
  onTestFinished(() => rehearsal.reset());
  rehearsal.retag();
  expect(await publish()).toMatchObject(failure(`the registry has ${MAIN}@${version} from the commit "${commit}"`));
});

test("the packages of the registry name the repository, and work together under their aliases", async () => {
  const folder = await emptyFolder(rehearsal.directory, "project");
  // This registry lacks the dependencies, so the installation is a second step.
  const wanted = NAMES.map((name) => `${name}@${version}`);
  await rehearsal.output(
    "npm",
    "pack",
    `--registry=${settings.PUBLISH_NPM}`,
    `--pack-destination=${folder}`,
    ...wanted,
  );
  const files = [`quorate@file:owner-store-${version}.tgz`, `./quorate-client-${version}.tgz`];
  await install(folder, "--ignore-scripts", ...files);
  for (const [alias, publishedName] of Object.entries(ALIASES)) {
    const { name, repository } = JSON.parse(readFileSync(join(folder, "node_modules", alias, "package.json"), "utf8"));
    expect(name).toBe(publishedName);
    expect(repository).toEqual({ type: "git", url: "git+https://forge.example/owner/quorate.git" });
  }

  const { stdout } = await succeed(folder, "node_modules/.bin/quorate", "--version");
  expect(stdout).toContain(`Git SHA: ${commit.slice(0, 7)}\n`);
  const program = `
    import { testCluster } from "quorate/testing";
    import { connect } from "quorate-client";
    const cluster = await testCluster();
    const db = connect(cluster.endpoints);
    await db.put("greeting", "hello");
    console.log((await db.get("greeting")).value);
    db.close();
    await cluster.stop();
  `;
  const file = rehearsal.write("project/program.mjs", program);
  expect((await succeed(folder, process.execPath, file)).stdout).toBe("hello\n");
});

test("a prerelease does not become the latest version", async () => {
  onTestFinished(() => rehearsal.reset());
  const next = "99.0.0-rc.1";
  for (const file of ["package.json", "src/platform/version.ts", "packaging/helm/quorate/Chart.yaml", "Dockerfile"]) {
    const path = join(rehearsal.clone, file);
    writeFileSync(path, readFileSync(path, "utf8").replaceAll(version, next));
  }
  rehearsal.retag();
  rehearsal.git("tag", `v${next}`);
  // Packages without code save a second build.
  for (const [alias, name] of Object.entries(ALIASES)) {
    const folder = dirname(rehearsal.write("empty/package/package.json", JSON.stringify({ name, version: next })));
    const file = join(rehearsal.directory, `runner/npm/${alias}-${next}.tgz`);
    await rehearsal.output("tar", "-czf", file, "-C", dirname(folder), "package");
  }
  succeeded(await rehearsal.step("npm-publish.sh", settings, { GITHUB_REF_NAME: `v${next}` }));
  const tags = await fetch(`http://${registry.host}/-/package/${CLIENT}/dist-tags`);
  expect(await tags.json()).toEqual({ latest: version, next });
});
