/** `npm run generate`: writes all generated files. With --check, it writes none, and fails if one is out of date. */
import { join } from "node:path";
import { run } from "../ensure.mjs";

/** Each runs in a process of its own, because it may import a file that an earlier generator has written. */
const GENERATORS = [
  "generate-wire.ts",
  "flag-table.ts",
  "metric-table.ts",
  "command-reference.ts",
  "member-flags.ts",
  "chart-files.ts",
  "api-reference.ts",
  "generate-entries.mjs",
];

for (const file of GENERATORS) {
  run(process.execPath, ["--import", "tsx", join(import.meta.dirname, file), ...process.argv.slice(2)]);
}
