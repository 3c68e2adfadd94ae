import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { writePage } from "../../test/report/page.ts";
import { largeReport } from "../../test/report/samples.ts";
import { launchChromium } from "../../test/support/chromium.ts";
import { type Figures, inMs } from "./figure.ts";

const ZOOM_KEYS = "+0+0+0";

export async function* report(): Figures {
  const browser = await launchChromium();
  const folder = await mkdtemp(join(tmpdir(), "quorate-report-"));
  try {
    const file = join(folder, "page.html");
    await writePage(file, largeReport());
    const page = await browser.newPage({ offline: true, viewport: { width: 1_280, height: 900 } });
    await page.goto(pathToFileURL(file).href);
    await page.locator("h1", { hasText: "200,000 operations" }).waitFor();
    const session = await page.context().newCDPSession(page);
    await session.send("Performance.enable", { timeDomain: "threadTicks" });
    for (const key of ZOOM_KEYS) {
      await page.keyboard.press(key);
      await page.evaluate("new Promise((resolve) => requestAnimationFrame(resolve))");
    }
    const { metrics } = await session.send("Performance.getMetrics");
    const seconds = metrics.find(({ name }) => name === "TaskDuration")?.value ?? Number.NaN;
    yield inMs("draw 200,000 operations", (1_000 * seconds) / ZOOM_KEYS.length, 300);
  } finally {
    await browser.close();
    await rm(folder, { recursive: true, force: true });
  }
}
