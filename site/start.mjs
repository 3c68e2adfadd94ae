/** The start of `npm run docs`: installs the packages of this folder if they have changed, so that main.ts can run. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { run, say } from "../scripts/ensure.mjs";

const timeOf = (file) => statSync(join(import.meta.dirname, file), { throwIfNoEntry: false })?.mtimeMs ?? 0;

// npm writes the second file at the end of each installation.
if (timeOf("package-lock.json") > timeOf("node_modules/.package-lock.json")) {
  say("installing the generator of the site (npm ci in site/)");
  run("npm", ["ci", "--no-audit", "--no-fund"], { cwd: import.meta.dirname, stdio: ["inherit", "ignore", "inherit"] });
}
(await import("tsx/esm/api")).register();
await import("./main.ts");
