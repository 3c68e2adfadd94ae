/** Starts the Chromium of this machine, for tests and pictures of report pages and the console. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { type Browser, chromium } from "playwright-core";

const FOLDERS = [...(process.env.PATH ?? "").split(delimiter), join(import.meta.dirname, "../../.tools/chromium/bin")];

/** Undefined if there is none in CHROMIUM_BIN, on the PATH, or where scripts/install/install-chromium.sh puts it. */
const CHROMIUM =
  process.env.CHROMIUM_BIN ||
  ["chromium-headless-shell", "chromium"]
    .flatMap((name) => FOLDERS.map((folder) => join(folder, name)))
    .find((file) => existsSync(file));

/** Without these, Chromium contacts its makers. */
const OFFLINE = [
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-quic",
  "--disable-sync",
  "--no-first-run",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
];

export async function launchChromium(): Promise<Browser> {
  if (CHROMIUM === undefined) throw new Error("there is no chromium: put it on the PATH, or name it in CHROMIUM_BIN");
  return await chromium.launch({ executablePath: CHROMIUM, args: ["--disable-gpu", ...OFFLINE] });
}
