import { appendFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { failure, Rehearsal, succeeded } from "./rehearsal.ts";

const rehearsal = new Rehearsal();
const { clone, version } = rehearsal;
afterEach(() => {
  vi.unstubAllEnvs();
  rehearsal.reset();
});
afterAll(() => rehearsal.remove());

/** This script contacts no registry. */
const check = (settings = {}, added = {}) => rehearsal.step("check.sh", settings, added);

test("a rehearsal gets no variable of the user but PATH, and has its own home", async () => {
  vi.stubEnv("NPM_TOKEN", "token of the user");
  const seen = JSON.parse(await rehearsal.output(process.execPath, "--print", "JSON.stringify(process.env)"));
  expect(seen).toEqual(rehearsal.environment);
  expect(readdirSync(seen.HOME)).toEqual([]);
});

test("everything is off until the owner names a target", async () => {
  expect(succeeded(await check()).stderr.match(/PUBLISH_\w+: off/g)).toHaveLength(4);
  const settings = {
    PUBLISH_NPM: "https://npm.example/",
    PUBLISH_IMAGE: "images.example/owner/quorate",
    PUBLISH_CHART: "oci://images.example/owner/charts",
    PUBLISH_SITE: "true",
  };
  const { stderr } = succeeded(await check(settings));
  for (const [name, value] of Object.entries(settings)) expect(stderr).toContain(`${name}: ${value}\n`);
});

test.each([
  ["npm-publish.sh", "PUBLISH_NPM"],
  ["image.sh", "PUBLISH_IMAGE"],
  ["image-list.sh", "PUBLISH_IMAGE"],
  ["chart.sh", "PUBLISH_CHART"],
])("%s has no default for %s", async (script, name) => {
  expect(await rehearsal.step(script, {})).toMatchObject(failure(`${name} is not set`));
});

test.each([
  ["PUBLISH_NPM", "true"],
  ["PUBLISH_NPM", "http://npm.example/"],
  ["PUBLISH_IMAGE", "owner/quorate"],
  ["PUBLISH_IMAGE", "images.example/Owner/quorate"],
  ["PUBLISH_IMAGE", "images.example/quorate:latest"],
  ["PUBLISH_CHART", "images.example/charts"],
  ["PUBLISH_SITE", "yes"],
])("%s cannot be %s", async (name, value) => {
  expect(await check({ [name]: value })).toMatchObject(failure(`${name} is "${value}". Set it to`));
});

test.each([
  [{ NPM_NAME: "Quorate" }, 'NPM_NAME is "Quorate". Set it to'],
  [{ NPM_CLIENT_NAME: "owner/client" }, 'NPM_CLIENT_NAME is "owner/client". Set it to'],
  [{ NPM_CLIENT_NAME: "quorate" }, "both packages would be quorate"],
])("the names of the packages cannot be %j", async (names, message) => {
  expect(await check({ PUBLISH_NPM: "https://npm.example/", ...names })).toMatchObject(failure(message));
});

test("the chart needs the image, and another name than the image", async () => {
  const PUBLISH_CHART = "oci://images.example/owner";
  expect(await check({ PUBLISH_CHART })).toMatchObject(failure("PUBLISH_IMAGE is not set"));
  const PUBLISH_IMAGE = "images.example/owner/quorate";
  expect(await check({ PUBLISH_CHART, PUBLISH_IMAGE })).toMatchObject(failure("Set PUBLISH_CHART to another path"));
});

test.each([
  ["package.json", '"version": "'],
  ["src/platform/version.ts", 'QUORATE_VERSION = "'],
  ["packaging/helm/quorate/Chart.yaml", "\nversion: "],
  ["packaging/helm/quorate/Chart.yaml", "appVersion: "],
  ["Dockerfile", 'image.version="'],
])("the tag must equal the version in %s after %j", async (file, before) => {
  const path = join(clone, file);
  writeFileSync(path, readFileSync(path, "utf8").replace(`${before}${version}`, `${before}0.0.1`));
  rehearsal.retag();
  expect(await check()).toMatchObject(failure(`the tag is v${version}, but ${file} has the version "0.0.1"`));
});

test("only the unchanged files of a release tag are published", async () => {
  expect(await check({}, { GITHUB_REF_NAME: "main" })).toMatchObject(failure('"main" is not the tag of a release'));
  appendFileSync(join(clone, "README.md"), "A change.\n");
  expect(await check()).toMatchObject(failure("the files differ from the tag"));
  rehearsal.git("commit", "--all", "--message=Change the README");
  expect(await check()).toMatchObject(failure("the current commit does not have the tag"));
});

test("scripts/publish/README.md names each variable and secret of the workflow", () => {
  const workflow = readFileSync(join(clone, ".github/workflows/release.yml"), "utf8");
  const page = readFileSync(join(clone, "scripts/publish/README.md"), "utf8");
  const names = workflow.match(/(?<=\b(vars|secrets)\.)\w+/g) ?? [];
  expect(names).toContain("NPM_TOKEN");
  expect(names.filter((name) => !page.includes(`\`${name}\``))).toEqual([]);
});
