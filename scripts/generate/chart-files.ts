/**
 * Writes the alerts and the names of the flags into the Helm chart, which cannot read files outside its folder. With --check it
 * only reports whether that is needed.
 */
import { readFileSync } from "node:fs";
import { knownNames } from "../../src/server/config/known-flags.ts";
import { writeGenerated } from "./generated-file.ts";

function write(name: string, source: string, text: string): void {
  const head = `# Made by scripts/generate/chart-files.ts from ${source}. Do not edit.\n`;
  writeGenerated(`packaging/helm/quorate/files/${name}`, head + text);
}

// templates/monitoring.yaml replaces @JOB@ and DOCS/.
const alerts = readFileSync(new URL("../../monitoring/alerts.yml", import.meta.url), "utf8")
  .replaceAll(/^#.*\n/gm, "")
  .replaceAll('job="quorate"', 'job="@JOB@"')
  .replaceAll("runbook_url: docs/", "runbook_url: DOCS/");
write("alerts.yml", "monitoring/alerts.yml", alerts);
write(
  "flags.yml",
  "src/server/config/",
  [...knownNames]
    .toSorted()
    .map((name) => `- ${name}\n`)
    .join(""),
);
