/** Opens report pages in a real browser. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Round } from "../chaos/events.ts";
import { writeChaosReport } from "../chaos/report.ts";
import { KEY, put, Story } from "../chaos/story.ts";
import { launchChromium } from "../support/chromium.ts";
import { press } from "../tools/console/pages.ts";
import type { Operation } from "./model.ts";
import { writePage } from "./page.ts";
import { failingSeed } from "./planted.ts";
import { EMPTY, largeReport } from "./samples.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-report-"));
const file = join(folder, "page.html");
afterAll(() => rmSync(folder, { recursive: true }));

function simulate(...words: string[]) {
  const main = fileURLToPath(new URL("../simulator/main.ts", import.meta.url));
  return spawnSync(process.execPath, ["--import", "tsx", main, ...words], { encoding: "utf8", timeout: 100_000 });
}

test.each([
  [["--seeds", "2"], "a page shows one seed, so it needs --seed"],
  [["--seed", "1", "--json"], "--report and --json do not go together"],
  [["--seed", "1", "--mutants"], "a page needs the name of one mutant"],
  [["--seed", "1", "--mutants", "none"], "there is no mutant none;"],
])("the simulator writes no page for %j", (words, complaint) => {
  const refused = join(folder, "refused.html");
  expect(simulate(...words, "--report", refused)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(complaint),
  });
  expect(existsSync(refused)).toBe(false);
});

describe("a report page", () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launchChromium();
  });
  afterAll(() => browser.close());

  /** The test fails if the page has an error or loads anything. The texts on its canvas are in `drawn`. */
  async function open(path: string, colorScheme: "light" | "dark" = "light"): Promise<Page> {
    const page = await browser.newPage({ colorScheme, offline: true, viewport: { width: 1_280, height: 900 } });
    const url = pathToFileURL(path).href;
    const problems: string[] = [];
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
    page.on("request", (request) => request.url() !== url && problems.push(request.url()));
    onTestFinished(async () => {
      await page.close();
      expect(problems).toEqual([]);
    });
    await page.addInitScript(`{
      const prototype = CanvasRenderingContext2D.prototype, { fillText, scale } = prototype;
      prototype.scale = function (...all) { window.drawn = []; scale.apply(this, all); };
      prototype.fillText = function (...all) { drawn.push(all[0]); fillText.apply(this, all); };
    }`);
    await page.goto(url);
    await page.waitForSelector("#window:not(:empty)");
    return page;
  }

  const frame = (page: Page) => page.evaluate("new Promise((resolve) => requestAnimationFrame(resolve))");
  const drawn = (page: Page) => frame(page).then(() => page.evaluate<string>("drawn.join('\\n')"));
  const textOf = (page: Page, selector: string) => page.locator(selector).first().innerText();

  /** The visible time, in seconds. */
  async function windowOf(page: Page): Promise<{ from: number; until: number; span: number }> {
    await frame(page);
    const [from = Number.NaN, until = Number.NaN] = (await textOf(page, "#window"))
      .split(" to ")
      .map(Number.parseFloat);
    return { from, until, span: until - from };
  }

  test("opens at the failure of a mutant, and shows terms and messages", async () => {
    // Many seeds find this mutant, so the search is short.
    const mutant = "read-does-not-wait-for-apply";
    // The command fails if the recording changes the trace hash.
    const run = simulate("--seed", await failingSeed(mutant, folder), "--mutants", mutant, "--report", file);
    const [, atMs, checker, message = ""] = /failed at (\S+) ms: (.*)\n(.*)/.exec(run.stdout) ?? [];
    expect([run.status, run.stderr]).toEqual([1, ""]);
    const page = await open(file);
    expect(await textOf(page, "h1")).toContain(`with the mutant ${mutant} failed the checker “${checker}” at`);
    expect(await textOf(page, "#events .failed")).toContain(message);
    const { from, until } = await windowOf(page);
    expect([from * 1_000 < Number(atMs), Number(atMs) < until * 1_000]).toEqual([true, true]);
    expect(await drawn(page)).toContain(`${checker} fails`);

    await page.getByRole("searchbox").fill("is leader");
    expect(await textOf(page, "#events tr")).toMatch(/m\d\s+is leader, term \d/);
    await page.getByRole("searchbox").fill("commits ");
    expect(await textOf(page, "#events tr")).toMatch(/m\d\s+commits \d+: entry of term \d/);
    await page.getByRole("searchbox").fill("App to");
    await page.locator("#events tr", { hasNotText: "(lost)" }).last().getByRole("button").click();
    await press(page, "0", ..."+".repeat(12));
    expect(await drawn(page)).toMatch(/^App$/m);
  });

  test("shows a stale read of a chaos round with its operations, faults and leaders", async () => {
    const story = new Story();
    story.events.push({ kind: "leader", member: "m1", term: 2, at: story.now });
    story.write(put(KEY, "a"));
    story.fault("isolate", 3_000);
    story.events.push({ kind: "fault", name: "kill-one", members: ["m2"], detail: "", from: 1_500, until: 2_500 });
    story.now += 2_000;
    story.events.push({ kind: "leader", member: "m2", term: 3, at: story.now });
    story.write(put(KEY, "b"));
    story.read(KEY, { at: 2 });
    const directory = story.save();
    const times = { startedAt: 1_000, calmAt: 9_000, endedAt: 11_000, electionMs: 1_000 };
    const round: Round = { seed: 7, members: ["m1", "m2"], network: "loopback", ...times };
    writeFileSync(join(directory, "round.json"), JSON.stringify(round));
    const page = await open(await writeChaosReport(directory));
    expect(await textOf(page, "h1")).toMatch(/^Round 7 failed the checker “linearizable.*” at 2\.0\d\d s/);
    expect(await textOf(page, "#reason")).toContain("stale read");
    expect(await textOf(page, "#verdicts table")).toContain("get register/0: register/0=a, revision 2");
    const texts = await drawn(page);
    for (const text of ["isolate m1", "leader, term 2", "leader, term 3", "register/0=a"])
      expect(texts).toContain(text);

    await press(page, "0");
    expect((await windowOf(page)).span).toBeGreaterThan(10);
    expect(await drawn(page)).toMatch(/^down$/m);
    await page
      .getByRole("button", { name: /^Go to 2\.0/ })
      .first()
      .press("Enter");
    const { from, until } = await windowOf(page);
    expect([from > 1.9, until < 2.1]).toEqual([true, true]);
  });

  test("keeps markup and control characters as text", async () => {
    const text = "</script><img src=x><!--$&\0\x1b\u202e";
    const shown = "</script><img src=x><!--$&\\x00\\x1b\\u{202e}";
    const during = { from: 100, until: 50_000 };
    const operation: Operation = { client: text, member: text, kind: text, text, outcome: "ok", ...during };
    await writePage(file, {
      ...EMPTY,
      title: text,
      facts: [[text, text]],
      members: [text],
      verdicts: [{ name: text, isSatisfied: false, checked: 1, summary: text, evidence: [operation], at: 100 }],
      operations: [operation],
      faults: [{ name: text, members: [text], detail: text, ...during }],
      notes: [{ who: text, text, at: 200 }],
    });
    const page = await open(file);
    const { x = 0, y = 0, height = 0 } = (await page.locator("canvas").boundingBox()) ?? {};
    await page.mouse.move(x + 600, y + height - 12);
    for (const selector of ["h1", "#reason", "summary", "#verdicts table", "#events", "dt", "dd", "#tip"]) {
      expect(await textOf(page, selector), selector).toContain(shown);
    }
    expect(await page.title()).toBe(`${shown} failed`);
    expect(await drawn(page)).toContain(shown);
    expect(await page.locator("img").count()).toBe(0);
  });

  test("moves with keys and pointer, and is light or dark", async () => {
    await writePage(file, EMPTY);
    const page = await open(file, "dark");
    expect(await textOf(page, "h1")).toBe(
      "Run passed: 1 checker found nothing wrong in 0 operations under 0 faults in 60 s.",
    );
    await press(page, "Tab", "Tab", "Enter");
    expect(await windowOf(page)).toMatchObject({ from: 15.15, until: 45.45 });
    await press(page, "ArrowRight");
    expect(await windowOf(page)).toMatchObject({ from: 21.21, until: 51.51 });
    await press(page, "Tab", "Tab", "Tab", "Home", "Enter");
    expect(await textOf(page, "#around")).toBe("Events around 15.150 s");
    await page.mouse.move(800, 250);
    await page.mouse.down();
    await page.mouse.move(600, 250);
    await page.mouse.up();
    expect((await windowOf(page)).from).toBeCloseTo(5.5, 0);

    const paper = () => page.evaluate("getComputedStyle(document.body).backgroundColor");
    const picture = () => frame(page).then(() => page.evaluate("document.querySelector('canvas').toDataURL()"));
    const dark = await picture();
    expect(await paper()).toBe("rgb(20, 23, 28)");
    await page.getByRole("button", { name: "Light or dark" }).press("Enter");
    expect(await paper()).toBe("rgb(255, 255, 255)");
    expect((await picture()) === dark).toBe(false);
  });

  test("shows 200,000 operations with few elements", async () => {
    await writePage(file, largeReport());
    const page = await open(file);
    expect(await textOf(page, "h1")).toContain("200,000 operations");
    await page.getByRole("searchbox").fill("k=123456.");
    expect(await textOf(page, "#events")).toMatch(/^35\.80224 s\s+c6\s+put k=123456\. \(at m1, 5 ms\)$/);
    expect(await page.locator("*").count()).toBeLessThan(1_000);
  });
});
