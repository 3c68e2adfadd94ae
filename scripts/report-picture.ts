/**
 * Makes the pictures of report pages for the READMEs of the simulator and the chaos rounds.
 * It needs chromium (scripts/install/install-chromium.sh).
 *
 *     npx tsx scripts/report-picture.ts simulation [FIRST_SEED]
 *     npx tsx scripts/report-picture.ts chaos DIRECTORY_OF_A_ROUND
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { writeChaosReport } from "../test/chaos/report.ts";
import { failingSeed } from "../test/report/planted.ts";
import { writeSeedPage } from "../test/simulator/seed-page.ts";
import { launchChromium } from "../test/support/chromium.ts";

const MUTANT = "read-index-without-quorum";
const WIDTH = 1_200;

async function photograph(file: string, picture: string): Promise<void> {
  const browser = await launchChromium();
  try {
    const page = await browser.newPage({ viewport: { width: WIDTH, height: 1_200 }, colorScheme: "light" });
    await page.goto(pathToFileURL(file).href);
    await page.waitForSelector("#window:not(:empty)");
    const { y = 0, height = 0 } = (await page.locator("#legend").boundingBox()) ?? {};
    const path = fileURLToPath(new URL(`../${picture}`, import.meta.url));
    await page.screenshot({ path, clip: { x: 0, y: 0, width: WIDTH, height: y + height + 10 } });
  } finally {
    await browser.close();
  }
}

const [name, word] = process.argv.slice(2);
if (name === "chaos" && word !== undefined) await photograph(await writeChaosReport(word), "test/chaos/report.png");
else if (name === "simulation" && /^\d+$/.test(word ?? "1")) {
  const folder = await mkdtemp(join(tmpdir(), "quorate-picture-"));
  try {
    const file = join(folder, "page.html");
    await writeSeedPage(file, { seed: await failingSeed(MUTANT, folder, Number(word ?? 1)), mutant: MUTANT });
    await photograph(file, "test/simulator/report.png");
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
} else {
  process.stderr.write("usage: report-picture.ts simulation [FIRST_SEED] | chaos DIRECTORY_OF_A_ROUND\n");
  process.exitCode = 2;
}
