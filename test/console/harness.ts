/** Real members, the real command, and Chromium. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import axeCore from "axe-core";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, afterEach, describe, expect } from "vitest";
import { describeClusters, type Site } from "../connect/clusters.ts";
import { root } from "../e2e/cluster.ts";
import { CHROMIUM, launchChromium } from "../report/chromium.ts";
import { type RunningConsole, startConsole } from "./running-console.ts";

export const PHONE = { viewport: { width: 390, height: 800 } } as const;

/** The consoles and pages of the tests with one cluster. */
export class Stage {
  readonly site: Site;
  readonly #browser: () => Promise<Browser>;
  readonly #consoles: RunningConsole[] = [];
  readonly #pages: Page[] = [];
  readonly #errors: string[] = [];
  #usual: Promise<RunningConsole> | undefined;

  constructor(site: Site, browser: () => Promise<Browser>) {
    this.site = site;
    this.#browser = browser;
  }

  /** Starts another console for the cluster, such as one with `--user`. */
  async console(...words: string[]): Promise<RunningConsole> {
    const { endpoints } = await this.site.cluster();
    const started = await startConsole([`--endpoints=${endpoints.join()}`, ...words]);
    this.#consoles.push(started);
    return started;
  }

  /** Opens a place such as `keys?key=/a`. The page is closed after the test, which fails if the page had an error. */
  async open(place: string, { at, ...options }: BrowserContextOptions & { at?: { url: string } } = {}): Promise<Page> {
    if (at === undefined) this.#usual ??= this.console("demo");
    const [running, browser] = await Promise.all([at ?? this.#usual, this.#browser()]);
    const page = await browser.newPage({ viewport: { width: 1200, height: 760 }, ...options });
    this.#pages.push(page);
    page.on("pageerror", (error) => this.#errors.push(error.stack ?? error.message));
    page.on("console", (message) => {
      // Tests end consoles, and the page keeps trying to connect.
      const isError = message.type() === "error" && !message.text().startsWith("WebSocket connection to");
      if (isError) this.#errors.push(message.text());
    });
    await page.goto(`${running?.url}#/${place}`);
    return page;
  }

  async endTest(): Promise<void> {
    await Promise.all(this.#pages.splice(0).map((page) => page.context().close()));
    expect(this.#errors.splice(0), "errors in the page").toEqual([]);
  }

  async close(): Promise<void> {
    await Promise.all(this.#consoles.map((running) => running.stop()));
  }
}

/** Runs the tests with three members of Quorate, and again with three of a real etcd. */
export function describeConsole(name: string, tests: (stage: Stage) => void): void {
  if (CHROMIUM === undefined) console.warn("SKIPPED: without chromium on PATH the console's page is not tested");
  describe.skipIf(CHROMIUM === undefined)("console", () => {
    let browser: Promise<Browser> | undefined;
    afterAll(async () => (await browser)?.close());
    describeClusters(name, (site) => {
      const stage = new Stage(site, () => (browser ??= launchChromium()));
      afterEach(() => stage.endTest());
      afterAll(() => stage.close());
      tests(stage);
    });
  });
}

const isWithEtcd = (): boolean => expect.getState().currentTestName?.includes("with etcd") === true;

/** Fails if axe finds a serious obstacle, or if the page is wider than its window. It is slow, and the pages for etcd are the same. */
export async function axe(page: Page): Promise<void> {
  if (isWithEtcd()) return;
  await page.evaluate(`if (!window.axe) { ${axeCore.source} }`);
  const { violations } = await page.evaluate<axeCore.AxeResults>("axe.run({ resultTypes: ['violations'] })");
  const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
  expect(
    serious.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`)),
  ).toEqual([]);
  expect(await page.evaluate("document.documentElement.scrollWidth - innerWidth"), "overflow").toBeLessThanOrEqual(0);
}

/**
 * With CONSOLE_PICTURES=docs, writes docs/console/NAME.png if the manual shows it. With another folder, writes the page there in both widths and
 * both themes. Only the tests with Quorate make pictures.
 */
export async function picture(page: Page, name: string): Promise<void> {
  const folder = process.env.CONSOLE_PICTURES;
  if (!folder || isWithEtcd()) return;
  if (folder === "docs") {
    const isShown = readFileSync(join(root, "docs", "console.md"), "utf8").includes(`(console/${name}.png)`);
    if (isShown) await page.screenshot({ path: join(root, "docs", "console", `${name}.png`) });
    return;
  }
  const usual = page.viewportSize() ?? PHONE.viewport;
  for (const [size, viewport] of Object.entries({ phone: PHONE.viewport, wide: usual })) {
    await page.setViewportSize(viewport);
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: join(folder, `${name}-${size}-${colorScheme}.png`), fullPage: true });
    }
  }
}
