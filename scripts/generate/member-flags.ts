/**
 * Writes src/embed/member-flags.ts, the type of a member's options, from src/server/config/. With --check it only reports
 * whether that is needed.
 */

import { optionOf } from "../../src/embed/option-names.ts";
import { LOG_FLAGS } from "../../src/embed/program-log.ts";
import { type FlagKind, flags } from "../../src/server/config/flags.ts";
import { writeGenerated } from "./generated-file.ts";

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
const text = `// Made by scripts/generate/member-flags.ts from src/server/config/flags.ts. Do not edit.

/**
 * The flags of a member (docs/flags.md) in camel case. A duration is text such as "1m30s", or a number of milliseconds.
 */
export interface MemberFlags {
${options.join("")}}
`;
writeGenerated("src/embed/member-flags.ts", text);
