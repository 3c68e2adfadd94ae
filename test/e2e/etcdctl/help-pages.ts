/** Reads the commands and flags of a real etcdctl or etcdutl from its help. */
import { execFileSync } from "node:child_process";
import type { Flag } from "../../../src/tools/cli/flags.ts";

export interface TheirFlag {
  readonly name: string;
  readonly short: string | undefined;
  readonly kind: Flag["kind"];
  /** Undefined if it is the zero of its type. */
  readonly fallback: string | undefined;
}

export interface TheirCommand {
  readonly path: readonly string[];
  readonly flags: readonly TheirFlag[];
}

/** How help pages show each kind: by a default up to etcdctl 3.6, and by a type in the other programs. */
const KINDS: readonly (readonly [Flag["kind"], RegExp])[] = [
  ["bool", /^(\[=(true|false)\])?$/],
  ["text", /^(=".*"| string)$/],
  ["list", /^(=\[.*\]| strings)$/],
  ["number", /^(=\d+| u?int)$/],
  ["duration", /^(=\d+s| duration)$/],
];

function flagOf(line: string): TheirFlag {
  const [, short, name, form = ""] = /^\s+(?:-(\w), )?--([\w-]+)( \w+|\S*)\s/.exec(line) ?? [];
  const [kind] = KINDS.find(([, pattern]) => pattern.test(form)) ?? [];
  if (name === undefined || kind === undefined) throw new Error(`cannot read this flag: ${line}`);
  const [, fallback] = /=["[]?(.*?)["\]]?$/.exec(form) ?? /\(default ["[]?(\S*?)["\]]?\)$/.exec(line) ?? [];
  return { name, short, kind, fallback };
}

export function commandsOf(program: string): TheirCommand[] {
  const linesOf = (...words: string[]): string[] =>
    execFileSync(program, words, { encoding: "utf8", stdio: "pipe" }).split("\n");
  const flagsIn = (...words: string[]): TheirFlag[] =>
    linesOf(...words)
      .filter((line) => /^\s+(-\w, )?--\w/.test(line))
      .map(flagOf)
      .filter(({ name }) => name !== "help");
  // A command has a description in the list for the completion of shells, and a possible argument has none.
  const namesBelow = (...path: string[]): string[] =>
    linesOf("__complete", ...path, "").flatMap((line) => /^(\w[\w-]*)\t/.exec(line)?.[1] ?? []);
  const names = namesBelow().filter((name) => name !== "help");
  // etcdctl 3.7 lists its global flags only there.
  const hidden = names.includes("options") ? flagsIn("options") : [];
  const paths = names.flatMap((name) => {
    const below = namesBelow(name);
    return below.length === 0 ? [[name]] : below.map((second) => [name, second]);
  });
  return paths.map((path) => ({ path, flags: [...flagsIn(...path, "--help"), ...hidden] }));
}
