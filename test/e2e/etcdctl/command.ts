import { spawn } from "node:child_process";
import type { Side } from "./side.ts";
import { wireText } from "./wire-text.ts";

export const FORMATS = ["simple", "json", "table", "protobuf", "fields"] as const;
export type Format = (typeof FORMATS)[number];

/** One invocation of a subcommand. */
export interface Case {
  /** Separated by spaces, or as a list. `$name` is a word of the side, and `$format` the output format. */
  readonly words: string | readonly string[];
  readonly input?: string;
  /** For a command that does not end by itself. It is stopped when its output matches. */
  readonly until?: RegExp;
  /** Only these formats. The others print the same, or print parts that may be late. */
  readonly formats?: readonly Format[];
  /** Uses all endpoints instead of the first member's. */
  readonly everywhere?: boolean;
  /** Prepares the data. Its results are not compared. */
  before?(side: Side): Promise<unknown>;
  /** Removes random parts of the output. */
  readonly mask?: (text: string, side: Side) => string;
}

/** The cases of each subcommand, in the order in which they run. A string is a case that has only words. */
export type Subcommands = Readonly<Record<string, readonly (Case | string)[]>>;

/** The exit code and the output. */
export interface Answer {
  readonly typed: string;
  readonly code: number | string;
  readonly out: string;
  readonly err: string;
}

export const isUnsupported = ({ err, out }: Answer): boolean =>
  `${err}${out}`.includes("not supported as output format");

export const isPanic = ({ err }: Answer): boolean => err.startsWith("panic: ");

const LIMIT_MS = 30_000;

/** `program` is etcdctl, or a program that has its commands. */
export async function type(
  program: string,
  side: Side,
  format: Format,
  { words, input, until, everywhere, mask }: Case,
): Promise<Answer> {
  const known = (text: string): string =>
    text.replace(/\$(\w+)/g, (whole, name: string) => (name === "format" ? format : side.words.get(name)) ?? whole);
  const typed = (typeof words === "string" ? words.split(" ") : words).map(known);
  const endpoints = everywhere === true ? side.endpoints : side.endpoints.slice(0, 1);
  const { code, stdout, stderr } = await run(
    program,
    [`--endpoints=${endpoints.join(",")}`, `--write-out=${format}`, ...typed],
    known(input ?? ""),
    until,
  );
  const bytes = format === "protobuf" ? wireText(stdout) : undefined;
  const text = bytes ?? ofAnyBuild(stdout.toString(format === "protobuf" ? "latin1" : "utf8"));
  // etcdctl's own log lines, and the stack of a panic, contain memory addresses.
  const err = stderr.replace(/^\{"level".*\n/gm, "").replace(/\ngoroutine \d+ [\s\S]*$/, "");
  return {
    typed: `${typeof words === "string" ? words : words.join(" ")} --write-out=${format}`,
    code,
    out: mask === undefined ? text : mask(text, side),
    err: mask === undefined ? err : mask(err, side),
  };
}

/** Builds of etcdctl differ in the borders of tables, and in whether the fields of a status repeat the term. */
function ofAnyBuild(text: string): string {
  return text
    .replace(/[┌┬┐├┼┤└┴┘]/g, "+")
    .replaceAll("─", "-")
    .replaceAll("│", "|")
    .replace(/^(\+[-+]+\n)\1/gm, "$1")
    .replace(/^("RaftIndex" : \d+\n)"RaftTerm" : \d+\n/gm, "$1");
}

function run(
  program: string,
  args: readonly string[],
  input: string,
  until: RegExp | undefined,
): Promise<{ readonly code: number | string; readonly stdout: Buffer; readonly stderr: string }> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: "pipe", env: { ...process.env, ETCDCTL_API: "3" } });
    const out: Buffer[] = [];
    let err = "";
    let isStopped = false;
    const limit = setTimeout(() => {
      child.kill("SIGKILL");
      reject(new Error(`${program} ${args.join(" ")} went on for ${LIMIT_MS} ms: ${Buffer.concat(out)}${err}`));
    }, LIMIT_MS);
    child.stdout.on("data", (more: Buffer) => {
      out.push(more);
      if (until === undefined || isStopped || !until.test(Buffer.concat(out).toString("latin1"))) return;
      isStopped = true;
      child.kill("SIGTERM");
    });
    child.stderr.setEncoding("utf8").on("data", (more: string) => {
      err += more;
    });
    child.on("error", reject);
    child.on("close", (code, signal) => {
      clearTimeout(limit);
      resolve({ code: code ?? signal ?? "", stdout: Buffer.concat(out), stderr: err });
    });
    // A command that fails at once does not read its input.
    child.stdin.on("error", () => undefined);
    // An interactive watch ends with its input.
    if (until === undefined) child.stdin.end(input);
    else child.stdin.write(input);
  });
}
