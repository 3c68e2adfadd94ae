/** Writes the tables of flags in docs/flags.md from src/server/config/. With --check it only reports whether that is needed. */
import { gates } from "../../src/server/config/feature-gates.ts";
import { otherFlags } from "../../src/server/config/other-flags.ts";
import { flagGroups } from "./flag-groups.ts";
import { writeGeneratedPart } from "./generated-file.ts";

const supported = flagGroups.flatMap(({ title, flags }) => [
  `## ${title}`,
  "",
  "| Flag | Default | Meaning |",
  "|---|---|---|",
  ...flags.map(
    ({ name, fallback, help }) => `| \`--${name}\` | ${fallback === "" ? "" : `\`${fallback}\``} | ${help} |`,
  ),
  "",
]);
/** One row for each reason, with all flags that have it. */
function reasons(treatment: string): string[] {
  const treated = otherFlags.filter((flag) => flag.treatment === treatment);
  return [...new Set(treated.map(({ reason }) => reason))].map((reason) => {
    const names = treated.filter((flag) => flag.reason === reason).map(({ name }) => `\`--${name}\``);
    return `| ${names.join(", ")} | ${reason} |`;
  });
}
const gateRows = [...gates].map(([name, { treatment, reason }]) => `| \`${name}\` | ${treatment} | ${reason} |`);
const table = [
  ...supported,
  "## Feature gates",
  "",
  "`--feature-gates=InitialCorruptCheck=true,CompactHashCheck=false` sets features of etcd.",
  "",
  "| Gate | In Quorate | Meaning |",
  "|---|---|---|",
  ...gateRows,
  "",
  "## Flags without effect",
  "",
  "A member accepts these flags, and logs a warning.",
  "",
  "| Flag | Reason |",
  "|---|---|",
  ...reasons("ignored"),
  "",
  "## Flags of etcd that are refused",
  "",
  "A member refuses to start with these flags, unless their value is empty, off or the default of etcd.",
  "",
  "| Flag | Reason |",
  "|---|---|",
  ...reasons("refused"),
  "",
].join("\n");
writeGeneratedPart("docs/flags.md", "flags", table);
