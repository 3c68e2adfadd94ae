/** Real members, the real command, and Chromium. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import axeCore from "axe-core";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, afterEach, expect, onTestFinished, test } from "vitest";
import { Site } from "../../client/clusters.ts";
import { launchChromium } from "../../support/chromium.ts";
import { quorate, root } from "../../support/cluster.ts";
import { PATIENT } from "./pages.ts";
import type { RunningConsole } from "./running-console.ts";
import { startConsole } from "./running-console.ts";
import { describePrograms } from "./servers.ts";

export const PHONE = { viewport: { width: 390, height: 800 } } as const;

let browser: Promise<Browser> | undefined;

/** The consoles and pages of the tests with one cluster. Its three members start when a test needs them. */
class Stage extends Site {
  readonly binary: string;
  readonly #pages: Page[] = [];
  readonly #errors: string[] = [];
  #shared: Promise<RunningConsole> | undefined;

  constructor(binary: string) {
    super(binary);
    this.binary = binary;
  }

  /** Defines a test whose outcome does not depend on the server. It is not repeated with etcd. */
  testOnce(name: string, run: () => Promise<void>): void {
    if (this.binary === quorate) test(name, run);
  }

  /** Starts another console until the end of the test, such as one with `--user`. The default is this cluster. */
  async console(words: readonly string[] = [], endpoints?: readonly string[]): Promise<RunningConsole> {
    const started = await startConsole([`--endpoints=${endpoints ?? (await this.cluster()).endpoints}`, ...words]);
    onTestFinished(started.stop);
    return started;
  }

  /** Opens a place such as `keys?key=/a`. The page is closed after the test, which fails if the page had an error. */
  async open(place: string, { at, ...options }: BrowserContextOptions & { at?: { url: string } } = {}): Promise<Page> {
    browser ??= launchChromium();
    if (!at)
      this.#shared ??= this.cluster().then(({ endpoints }) => startConsole([`--endpoints=${endpoints}`, "demo"]));
    const page = await (await browser).newPage({ viewport: { width: 1200, height: 760 }, ...options });
    this.#pages.push(page);
    page.setDefaultTimeout(PATIENT.timeout);
    page.on("pageerror", (error) => this.#errors.push(error.stack ?? error.message));
    page.on("console", (message) => {
      // Tests end consoles, and the page keeps trying to connect.
      const isError = message.type() === "error" && !message.text().startsWith("WebSocket connection to");
      if (isError) this.#errors.push(message.text());
    });
    await page.goto(`${(at ?? (await this.#shared))?.url}#/${place}`);
    return page;
  }

  async endTest(): Promise<void> {
    await Promise.all(this.#pages.splice(0).map((page) => page.context().close()));
    expect(this.#errors.splice(0), "errors in the page").toEqual([]);
  }

  override async close(): Promise<void> {
    await (await this.#shared)?.stop();
    await super.close();
  }
}

/** Runs the tests with Quorate, and again with a real etcd. Call it once in a file. */
export function describeConsole(name: string, tests: (stage: Stage) => void): void {
  afterAll(async () => (await browser)?.close());
  describePrograms(name, (binary) => {
    const stage = new Stage(binary);
    afterEach(() => stage.endTest());
    afterAll(() => stage.close());
    tests(stage);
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
