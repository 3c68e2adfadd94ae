import { wrap } from "../../platform/text.ts";
import { flags } from "./flags.ts";

const USAGE_WIDTH = 80;
const INDENT = " ".repeat(8);

export function usage(): string {
  const lines = [
    "Usage: quorate [flags]",
    "",
    "  Starts a member. 'quorate help' lists the commands.",
    "",
    "  Examples:",
    "    quorate --data-dir data",
    "    quorate --config-file /etc/quorate.yaml",
    "",
    "  Flags and ETCD_* variables are etcd's.",
    "  A boolean flag takes its value after '=': --pre-vote=false.",
    "",
  ];
  for (const { name, kind, fallback, help } of flags) {
    const value = `${fallback === "" ? "" : ` '${fallback}'`}${kind === "bool" ? " (true|false)" : ""}`;
    const line = `  --${name}${value}`;
    lines.push(...(line.length <= USAGE_WIDTH ? [line] : [`  --${name}`, ...wrapped(value.trim())]));
    lines.push(...wrapped(help));
  }
  lines.push("  --version", "        print versions and exit", "  --help", "        print this and exit");
  return lines.join("\n");
}

function wrapped(text: string): string[] {
  return wrap(text, USAGE_WIDTH - INDENT.length).map((line) => INDENT + line);
}
