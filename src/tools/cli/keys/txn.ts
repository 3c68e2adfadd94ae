import {
  Compare,
  CompareCompareResult,
  CompareCompareTarget,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  type RequestOp,
} from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import type { Session } from "../connection/session.ts";
import { badArguments, CommandFailure, Exit } from "../failure.ts";
import { flag, parseFlags } from "../flags.ts";
import { leaseIdOf } from "../leases/lease-id.ts";
import { clamped, parseInt64, unquoted } from "../terminal/go-text.ts";
import type { Input } from "../terminal/input.ts";
import { txnViews } from "./key-views.ts";
import { del, deleteRequest, get, put, putRequest, rangeRequest } from "./keys.ts";

export const txn: Command = {
  about: "read a transaction from the standard input, and run it",
  notes: [
    "The input has three parts, each with an empty line after it: conditions, requests",
    "to run if all of them hold, and requests to run if not.",
    "",
    '  value("a") = "1"              also version, create, mod and lease, and != < >',
    "",
    "  put a 2",
    "  del b",
    "",
    "  get a",
  ],
  flags: [{ ...flag("interactive", "ask for each part"), short: "i" }],
  examples: ["--interactive"],
  run: onCluster(async (call) => {
    const { args, flags, input, session, printer, deps } = call;
    if (args.length > 0) throw badArguments("txn command does not accept argument");
    const connection = await session.connection;
    const prompt = (text: string): void => {
      if (flags.bool("interactive")) deps.out(`${text}:\n`);
    };
    prompt("compares");
    const compare = await Promise.all((await linesOf(input)).map((line) => compareOf(line, session)));
    prompt("success requests (get, put, del)");
    const success = await Promise.all((await linesOf(input)).map((line) => requestOf(line, call)));
    prompt("failure requests (get, put, del)");
    const failure = await Promise.all((await linesOf(input)).map((line) => requestOf(line, call)));
    const response = await connection.call(
      rpcs.KVTxn,
      { compare, success, failure },
      { timeoutMs: Number.POSITIVE_INFINITY },
    );
    printer.response(rpcs.KVTxn, response, txnViews(printer, response));
  }),
};

const invalid = (message: string): CommandFailure => new CommandFailure(Exit.invalidInput, message);

/** Reads the lines up to the next empty one. */
async function linesOf(input: Input): Promise<string[]> {
  const lines: string[] = [];
  for (;;) {
    const line = (await input.line())?.trim();
    if (line === undefined) throw invalid("EOF");
    if (line === "") return lines;
    lines.push(line);
  }
}

const OPERATORS: Readonly<Record<string, number>> = {
  "=": CompareCompareResult.EQUAL,
  "!=": CompareCompareResult.NOT_EQUAL,
  ">": CompareCompareResult.GREATER,
  "<": CompareCompareResult.LESS,
};

/** Parses a condition, such as `value("key") = "text"`. */
async function compareOf(line: string, session: Session): Promise<Compare> {
  const malformed = (why = ""): CommandFailure => invalid(`malformed comparison: ${line}${why}`);
  const [, target = "", rest = ""] = /^([^(]*)\(([\s\S]*)$/.exec(line) ?? [];
  const key = unquoted(rest);
  const [, operator = "", text = ""] = /^\)\s*(\S+)\s+([\s\S]*)$/.exec(key?.rest ?? "") ?? [];
  const value = unquoted(text);
  if (key === undefined || value === undefined) throw malformed();
  const result = OPERATORS[operator];
  if (result === undefined) throw malformed(` (unknown operator ${operator})`);
  const noNumber = (): CommandFailure => invalid(`invalid txn compare request: ${line}`);
  const number = (): bigint => {
    try {
      return parseInt64(value.bytes.toString());
    } catch {
      throw noNumber();
    }
  };
  const compare = (compared: number, targetUnion: Compare["targetUnion"]): Compare =>
    Compare.create({ result, key: key.bytes.toString("latin1"), target: compared, targetUnion });
  switch (target) {
    case "ver":
    case "version":
      return compare(CompareCompareTarget.VERSION, { kind: "version", value: clamped(number()) });
    case "c":
    case "create":
      return compare(CompareCompareTarget.CREATE, { kind: "createRevision", value: clamped(number()) });
    case "m":
    case "mod":
      return compare(CompareCompareTarget.MOD, { kind: "modRevision", value: clamped(number()) });
    case "val":
    case "value":
      return compare(CompareCompareTarget.VALUE, { kind: "value", value: value.bytes });
    case "lease":
      return compare(CompareCompareTarget.LEASE, {
        kind: "lease",
        value: await leaseIdOf(value.bytes.toString(), session, noNumber),
      });
    default:
      throw malformed(` (unknown target ${target})`);
  }
}

const REQUESTS: ReadonlyMap<string, Command> = new Map(Object.entries({ put, get, del }));

/** Parses a request, which is written like a command. */
async function requestOf(line: string, { program, session }: Call): Promise<RequestOp> {
  const [name = "", ...words] = wordsOf(line);
  if (words.length === 0) throw invalid(`invalid txn compare request: ${line}`);
  const command = REQUESTS.get(name);
  const parsed = command && parseFlags(command.flags ?? [], words);
  if (parsed === undefined) throw invalid(`invalid txn request: ${line}`);
  switch (name) {
    case "put": {
      const value = PutRequest.create(await putRequest(parsed, session, async () => new Uint8Array()));
      return { request: { kind: "requestPut", value } };
    }
    case "get":
      return { request: { kind: "requestRange", value: RangeRequest.create(rangeRequest(parsed, program)) } };
    default:
      return {
        request: { kind: "requestDeleteRange", value: DeleteRangeRequest.create(deleteRequest(parsed, program)) },
      };
  }
}

/** Splits a line at spaces that are not quoted. */
export function wordsOf(line: string): string[] {
  return (line.match(/"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\s]\S*[^'"\s]?/g) ?? []).map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) return word;
    const text = unquoted(word);
    if (text === undefined) throw invalid(`invalid quoted text: ${word}`);
    return text.bytes.toString();
  });
}
