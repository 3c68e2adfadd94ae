/** `npm run docs` in a copy of the checkout that has no packages yet, and its site in a browser. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { navigationOf, pagesOf } from "../../scripts/manual/contents.ts";
import { anchorsOf } from "../../scripts/manual/links.ts";
import { errors } from "../../src/api/errors.ts";
import { launchChromium } from "../support/chromium.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { freePort } from "../support/ports.ts";
import { projectFiles } from "../support/project-files.ts";
import { until } from "../support/until.ts";

const BUILD_MS = 500_000;
/** A link to the source then becomes text, also on GitHub's runners. */
const NO_REPOSITORY = { GITHUB_REPOSITORY: "" };
const PLAIN_TEXT = "Type <key> or {{ 1 + 1 }} {.wide}";

let checkout: string;
let origin: string;
let server: ChildProcess;
let browser: Browser;

const read = (file: string): string => readFileSync(join(checkout, file), "utf8");
const urlOf = (page: string): string => `${origin}/${page === "README.md" ? "" : page.replace(/\.md$/, ".html")}`;
const docs = (...words: string[]) =>
  run("npm", ["run", "docs", "--", ...words], { cwd: checkout, env: NO_REPOSITORY, timeoutMs: BUILD_MS });

beforeAll(async () => {
  checkout = mkdtempSync(join(tmpdir(), "quorate-site-"));
  for (const file of projectFiles()) cpSync(join(root, file), join(checkout, file));
  appendFileSync(join(checkout, "docs/tutorial.md"), `\n<!-- hidden -->\n\n${PLAIN_TEXT}\n\n\`${PLAIN_TEXT}\`\n`);
  const port = await freePort();
  origin = `http://127.0.0.1:${port}`;
  const env = { ...process.env, ...NO_REPOSITORY };
  server = spawn("npm", ["run", "docs", "--", "--port", String(port)], { cwd: checkout, env });
  let output = "";
  for (const stream of [server.stdout, server.stderr]) stream?.on("data", (text) => (output += text));
  const hasAddress = () => output.includes(origin);
  await until(
    () => `the address in: ${output}`,
    () => hasAddress() || server.exitCode !== null,
    BUILD_MS,
  );
  expect(hasAddress(), output).toBe(true);
  browser = await launchChromium();
});

afterAll(async () => {
  await browser?.close();
  if (server?.kill("SIGTERM")) await once(server, "exit");
  rmSync(checkout, { recursive: true, force: true });
});

/** Opens a page. The test fails for an error of a script, a missing file, or a request to another origin. */
async function open(file: string): Promise<Page> {
  const page = await browser.newPage();
  page.setDefaultTimeout(60_000);
  const problems: string[] = [];
  page.on("request", (request) => request.url().startsWith(`${origin}/`) || problems.push(request.url()));
  page.on("pageerror", (error) => problems.push(error.message));
  page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
  onTestFinished(async () => {
    await page.close();
    expect(problems).toEqual([]);
  });
  await page.goto(urlOf(file), { waitUntil: "networkidle" });
  return page;
}

test("a search for an error message leads to its row in the troubleshooting page, and from there to the cure", async () => {
  const page = await open("README.md");
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").fill(errors.noSpace.message);
  await page.getByRole("option").first().filter({ hasText: "database space exceeded" }).click();
  await page.waitForURL(`${urlOf("docs/troubleshooting.md")}#*`);

  const row = page.locator("tr.found", { hasText: "database space exceeded" });
  const isInView = async () => {
    const box = await row.boundingBox();
    return box !== null && box.y > 0 && box.y < 300;
  };
  await until("the row is at the top of the window", isInView);
  await row.getByRole("link", { name: "Make room" }).click();
  await page.waitForURL(`${urlOf("docs/capacity.md")}#disk-quota-and-the-alarm-nospace`);
  await page.getByRole("heading", { name: "Disk quota" }).waitFor();
});

test.each([
  ["Error: no member can be reached: http://127.0.0.1:2379: connect ECONNREFUSED 127.0.0.1:2379", "ECONNREFUSED"],
  ["listen EADDRINUSE: address already in use 127.0.0.1:2379", "EADDRINUSE"],
  [
    "Error: no member can be reached: https://10.0.0.1:2379: the member does not use TLS (wrong version number): use http://",
    "the member does not use TLS",
  ],
  [errors.leaseNotFound.message, "requested lease not found"],
  [errors.futureRevision.message, "future revision"],
])("the first results for the pasted line '%s' have its row", async (line, row) => {
  const page = await open("README.md");
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").click();
  await page.keyboard.insertText(line);
  const firstResults = async () => (await page.getByRole("option").allTextContents()).slice(0, 2);
  await expect.poll(firstResults).toContainEqual(expect.stringContaining(row));
});

test.each([
  ["split brain", "Split brain"],
  ["OOMKilled", "Out of memory"],
  ["CrashLoopBackOff", "Crash loop"],
  ["lost quorum", "Lost quorum"],
  ["replace a failed node", "Replace a failed member"],
])("the first result for '%s' is its section", async (symptom, heading) => {
  const page = await open("README.md");
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").fill(symptom);
  await expect.poll(() => page.getByRole("option").first().textContent()).toContain(heading);
});

test("a link to a section below diagrams shows that section", async () => {
  const page = await open("README.md");
  await page.locator('main a[href$="architecture.html#dependencies"]').click();
  const heading = page.locator("#dependencies");
  await heading.waitFor();
  await expect.poll(() => page.locator(".diagram:empty").count()).toBe(0);
  await expect.poll(async () => Math.abs((await heading.boundingBox())?.y ?? Number.NaN)).toBeLessThan(200);
});

test("the navigation has the parts of the manual, and each of its links leads to a page", async () => {
  const page = await open("README.md");
  const sidebar = page.locator(".VPSidebar");
  const parts = ["Guide", "Library", "Reference", "Internals"];
  expect(await sidebar.locator("h2").allTextContents()).toEqual([...parts, "Develop", "More"]);
  expect(await page.locator(".VPNavBarMenuLink").allTextContents()).toEqual(parts);
  const links = await Promise.all((await sidebar.locator("a.link").all()).map((link) => link.getAttribute("href")));
  const pages = navigationOf(checkout).flatMap((group) => group.pages);
  expect(links.map((link) => `${origin}${link}`)).toEqual(pages.map(({ path }) => urlOf(path)));
});

test("the headings have the anchors of GitHub, and each link and picture within the site has a target", async () => {
  const site = new Map<string, string>();
  for (const file of pagesOf(checkout)) {
    const html = await (await fetch(urlOf(file))).text();
    site.set(urlOf(file), html);
    expect(html.match(/(?<=<h\d id=")[^"]+/g), file).toEqual([...anchorsOf(read(file))]);
  }
  const dead: string[] = [];
  for (const [url, html] of site) {
    for (const link of html.match(/(?<=<a [^>]*href="|<img src=")(?!https?:|data:)[^"]+/g) ?? []) {
      const { pathname, hash } = new URL(link, url);
      const target = site.get(origin + pathname.replace(/index\.html$/, ""));
      const exists = target === undefined ? (await fetch(origin + pathname, { method: "HEAD" })).ok : true;
      if (!exists || (hash !== "" && !target?.includes(` id="${hash.slice(1)}"`))) dead.push(`${url}: ${link}`);
    }
  }
  expect(dead).toEqual([]);
});

test("each Mermaid diagram is drawn", async () => {
  const countIn = (file: string): number => read(file).match(/^ *```mermaid$/gm)?.length ?? 0;
  const files = pagesOf(checkout).filter((file) => countIn(file) > 0);
  expect(files).not.toEqual([]);
  for (const file of files) {
    const diagrams = (await open(file)).locator(".diagram > svg");
    await expect.poll(() => diagrams.count(), { message: file }).toBe(countIn(file));
  }
});

test("angle brackets and braces stay text, and a comment stays hidden", async () => {
  const page = await open("docs/tutorial.md");
  expect((await page.locator("main p").allTextContents()).slice(-2)).toEqual([PLAIN_TEXT, PLAIN_TEXT]);
  expect(await page.locator("main").textContent()).not.toContain("hidden --");
});

test("the code of the site has correct types", async () => {
  // `npm run check` cannot do this, because it does not install the generator.
  const typeRoots = [join(root, "node_modules/@types"), join(checkout, "site/node_modules")];
  const words = ["-p", join(checkout, "site"), "--typeRoots", typeRoots.join()];
  expect(await run(join(root, "node_modules/.bin/tsc"), words)).toEqual({ code: 0, stdout: "", stderr: "" });
});

/** Changes a file of the checkout until the test ends. */
function plant(file: string, text: string): void {
  const before = existsSync(join(checkout, file)) ? read(file) : undefined;
  mkdirSync(dirname(join(checkout, file)), { recursive: true });
  writeFileSync(join(checkout, file), text);
  onTestFinished(() => (before ? writeFileSync(join(checkout, file), before) : rmSync(join(checkout, file))));
}

test.each([
  ["a dead link", "docs/run.md", "[x](nowhere.md)", "docs/run.md: [x](nowhere.md): there is no file docs/nowhere.md"],
  ["a dead anchor", "docs/run.md", "[x](repair.md#nowhere)", "#nowhere): docs/repair.md has no such heading"],
  ["a dead link to the source", "docs/run.md", "[x](../src/nowhere.ts)", "there is no file src/nowhere.ts"],
])("%s fails the build", async (_, file, link, message) => {
  plant(file, `${read(file)}\n${link}\n`);
  expect(await docs("--build", "out")).toMatchObject({ code: 1, stderr: expect.stringContaining(message) });
  expect(existsSync(join(checkout, "out"))).toBe(false);
});

test("a page that is in no group of the navigation fails the build", async () => {
  plant("docs/lonely.md", "# Lonely\n");
  const stderr = expect.stringContaining('add docs/lonely.md to the table "Documentation" of README.md');
  expect(await docs("--build", "out")).toMatchObject({ code: 1, stderr });
});

// This test comes last, because it replaces the manual by one that builds faster.
test("--build writes a site for the path of --base, and keeps other files of the directory", async () => {
  rmSync(join(checkout, "docs"), { recursive: true });
  plant("README.md", "# Start\n\n## Documentation\n\n| Task | Pages |\n|---|---|\n| Use | [one](docs/one.md) |\n");
  plant("docs/one.md", "# One\n\n[Back](../README.md#start) to [the code](../src/main.ts).\n");
  plant("public/CNAME", "kept");
  expect(await docs("--build", "public", "--base", "/manual/")).toMatchObject({ code: 0 });

  expect(read("public/CNAME")).toBe("kept");
  const html = read("public/docs/one.html");
  expect(html).toContain('<a href="./../#start">Back</a> to the code (<code>src/main.ts</code>).');
  const paths = html.match(/(?<=(href|src)=")\/[^"]*/g) ?? [];
  expect(paths).toContain("/manual/docs/one.html");
  expect(paths.filter((path) => !existsSync(join(checkout, path.replace(/^\/manual\//, "public/"))))).toEqual([]);
});
