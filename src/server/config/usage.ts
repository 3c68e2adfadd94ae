import { flags } from "./flags.ts";

const USAGE_WIDTH = 80;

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
  const indent = " ".repeat(8);
  const lines: string[] = [];
  for (const word of text.split(" ")) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > USAGE_WIDTH) lines.push(indent + word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}
