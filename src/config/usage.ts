import { flags } from "./flags.ts";

const USAGE_WIDTH = 80;

export function usage(): string {
  const lines = [
    "Usage: quorate [flags]                 start a member",
    "       quorate certs NAME=HOST...      create certificates and settings",
    "       quorate restore FILE [flags]    create a member from a snapshot file",
    "       quorate import DIR [flags]      create a member from a stopped etcd",
    "       quorate inspect DIR...          show what data directories contain",
    "       quorate rebuild [flags]         heal with the store of a chosen member",
    "       quorate heal [flags]            repair damaged or lost data",
    "       quorate force-new-cluster       continue after the loss of a majority",
    "       quorate adopt --back DIR        turn a stopped member into an etcd",
    "       quorate hashkv PATH             print the hash of stored data",
    "       quorate status PATH             print the size and revision of the same",
    "       quorate defrag DIR              free disk space of a stopped member",
    "       quorate audit FILE...           find who changed or deleted a key",
    "       (each with --help)",
    "       quorate help                    list the commands for running clusters",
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
