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
];
const ONLY_LOOPBACK = ["MAP * ~NOTFOUND", "EXCLUDE 127.0.0.1", "EXCLUDE localhost"];

/** The browser resolves `localNames` to 127.0.0.1. */
export async function launchChromium(localNames: readonly string[] = []): Promise<Browser> {
  if (CHROMIUM === undefined) throw new Error("there is no chromium: put it on the PATH, or name it in CHROMIUM_BIN");
  const rules = [...localNames.map((name) => `MAP ${name} 127.0.0.1`), ...ONLY_LOOPBACK];
  const args = ["--disable-gpu", ...OFFLINE, `--host-resolver-rules=${rules.join(", ")}`];
  return await chromium.launch({ executablePath: CHROMIUM, args });
}
