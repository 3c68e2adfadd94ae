/**
 * Writes src/library/member-flags.ts, the type of a member's options, from src/config/. With --check it only reports
 * whether that is needed.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type FlagKind, flags } from "../src/config/flags.ts";
import { optionOf } from "../src/library/option-names.ts";
import { LOG_FLAGS } from "../src/library/program-log.ts";

const FILE = "src/library/member-flags.ts";
const path = fileURLToPath(new URL(`../${FILE}`, import.meta.url));

const types: Readonly<Record<FlagKind, string>> = {
  text: "string",
  urls: "string | readonly string[]",
  int: "number",
  bool: "boolean",
  durationMs: "string | number",
};

const options = flags
  .filter(({ name }) => !LOG_FLAGS.has(name))
  .map(({ name, kind, fallback, help }) => {
    const about = `${help[0]?.toUpperCase()}${help.slice(1)}${fallback === "" ? "" : `. Default: \`${fallback}\``}`;
    return `  /** ${about} */\n  readonly ${optionOf(name)}?: ${types[kind]} | undefined;\n`;
  });
const text = `// Made by scripts/member-flags.ts from src/config/flags.ts. Do not edit.

/**
 * The flags of a member (docs/flags.md) in camel case. A duration is text such as "1m30s", or a number of milliseconds.
 */
export interface MemberFlags {
${options.join("")}  /** @deprecated Has no effect. The member logs a warning. */
  readonly grpcProcesses?: number | undefined;
}
`;
if (process.argv.includes("--check")) {
  let before = "";
  try {
    before = readFileSync(path, "utf8");
  } catch {
    // It was not generated yet.
  }
  if (before !== text) {
    console.error(`${FILE} is out of date: run npm run generate`);
    process.exit(1);
  }
} else writeFileSync(path, text);
