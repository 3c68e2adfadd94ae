import { once } from "node:events";
import { decode } from "../../../../proto/codec.ts";
import type { WatchCreateRequest, WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { wireKey, wireRange } from "../../../client/key-range.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit, messageOf } from "../failure.ts";
import { flag, type ParsedWords, parseFlags } from "../flags.ts";
import { startProgram } from "../terminal/child-program.ts";
import { clamped, quoted, quotedText } from "../terminal/go-text.ts";
import { messageValue } from "../terminal/json.ts";
import type { Line, Printer } from "../terminal/printer.ts";
import { prefixFlag, prevKvFlag, RANGE_NOTE } from "./range-flags.ts";
import { wordsOf } from "./txn.ts";
import { WatchStream } from "./watch-stream.ts";

export const watch: Command = {
  args: "KEY [END] [-- PROGRAM ARGS]",
  about: "print the changes of a key, or of a range of keys",
  notes: [
    RANGE_NOTE,
    "PROGRAM runs for each change, with ETCD_WATCH_KEY, ETCD_WATCH_VALUE,",
    "ETCD_WATCH_EVENT_TYPE and ETCD_WATCH_REVISION in its environment.",
  ],
  flags: [
    prefixFlag,
    flag("rev", "begin with the changes of this revision", "number"),
    prevKvFlag,
    flag("progress-notify", "also print up to which revision there were no changes"),
    { ...flag("interactive", "read lines such as `watch KEY` from the standard input"), short: "i" },
  ],
  examples: ["--prefix /config/"],
  run: onCluster(async (call) => {
    if (call.flags.bool("interactive")) return await watchInteractively(call);
    const plan = planOf(call);
    await print(new WatchStream(await call.session.connection, plan.request), call, plan.program);
    throw new CommandFailure(Exit.interrupted, "watch is canceled by the server");
  }),
};

interface WatchPlan {
  readonly request: Partial<WatchCreateRequest>;
  /** The program to run for each event, with its arguments. */
  readonly program: readonly string[];
}

function planOf({ args, flags, beforeDashes }: ParsedWords): WatchPlan {
  const own = args.slice(0, beforeDashes);
  const program = beforeDashes === undefined ? [] : args.slice(beforeDashes);
  if (beforeDashes !== undefined && program.length === 0) {
    throw badArguments("bad number of arguments (found separator --, but no commands)");
  }
  const [key, end, ...more] = rangeWords(own);
  if (key === undefined || more.length > 0) throw badArguments("bad number of arguments");
  const isPrefix = flags.bool("prefix");
  if (isPrefix && end !== undefined) throw badArguments("`range_end` and `--prefix` are mutually exclusive");
  return {
    program,
    request: {
      ...(isPrefix ? wireRange({ prefix: key }) : { key: wireKey(key), rangeEnd: wireKey(end ?? "") }),
      startRevision: clamped(flags.number("rev")),
      prevKv: flags.bool("prev-kv"),
      progressNotify: flags.bool("progress-notify"),
    },
  };
}

/** The environment can name the keys, so that they need no quoting. */
function rangeWords(own: readonly string[]): readonly string[] {
  const { ETCDCTL_WATCH_KEY: key = "", ETCDCTL_WATCH_RANGE_END: end = "" } = process.env;
  if (key === "" && end !== "") {
    throw badArguments(`ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${quotedText(end)}`);
  }
  if (key === "") return own;
  if (own.length > 0) throw badArguments("bad number of arguments (found conflicting environment key)");
  return end === "" ? [key] : [key, end];
}

/** Each line of the input begins one more watch, or asks for the progress of all. */
async function watchInteractively(call: Call): Promise<void> {
  const { input, session, deps, command } = call;
  const connection = await session.connection;
  const streams: WatchStream[] = [];
  const ended = new AbortController();
  for (;;) {
    const line = await input.line();
    if (line === undefined) {
      ended.abort();
      throw new CommandFailure(Exit.invalidInput, "error reading watch request line: EOF");
    }
    const [name, ...words] = wordsOf(line);
    if (name === "progress") {
      for (const stream of streams) stream.requestProgress();
    } else if (name === "watch") {
      const parsed = parseFlags(command.flags ?? [], words);
      if (parsed === undefined) continue;
      const plan = planOf(parsed);
      const stream = new WatchStream(connection, plan.request, ended.signal);
      streams.push(stream);
      void print(stream, call, plan.program).catch((error) => deps.err(`Error: ${messageOf(error)}\n`));
    } else if (name === undefined) {
      deps.err(`Invalid command: ${line} (watch and progress supported)\n`);
    } else deps.err(`Invalid command ${line} (only support watch)\n`);
  }
}

/** Prints the responses, and runs the program for each event. Resolves when the member has canceled the watch. */
async function print(stream: WatchStream, call: Call, program: readonly string[]): Promise<void> {
  const { printer, deps } = call;
  for await (const response of stream.responses()) {
    if (response.canceled) deps.err(`watch was canceled (${reasonOf(response)})\n`);
    else if (response.events.length === 0) deps.out(`progress notify: ${response.header?.revision ?? 0}\n`);
    printWatch(printer, response);
    for (const event of program.length === 0 ? [] : response.events) await runFor(event, response, program, call);
  }
}

function reasonOf({ compactRevision, cancelReason }: WatchResponse): string {
  if (compactRevision > 0) return "etcdserver: mvcc: required revision has been compacted";
  return cancelReason === "" ? "etcdserver: mvcc: required revision is a future revision" : cancelReason;
}

function printWatch(printer: Printer, response: WatchResponse): void {
  const events = response.events.map((event) => decode(Event, event));
  const nameOf = ({ type }: Event): string => (type === EventEventType.DELETE ? "DELETE" : "PUT");
  printer.response(rpcs.WatchWatch, response, {
    simple: () =>
      events.flatMap((event): Line[] => [
        nameOf(event),
        ...(event.prevKv.length > 0 ? printer.keyLines(event.prevKv) : []),
        ...printer.keyLines(event.kv),
      ]),
    fields: () => [
      ...printer.headerFields(response.header),
      ...events.flatMap((event) => [
        `"Type" : ${nameOf(event)}`,
        ...(event.prevKv.length > 0 ? printer.keyFields(event.prevKv, "Prev") : []),
        ...printer.keyFields(event.kv),
      ]),
    ],
    json: () => ({
      Header: messageValue("etcdserverpb.ResponseHeader", response.header ?? {}),
      Events: events.map((event) => messageValue("mvccpb.Event", event)),
      CompactRevision: response.compactRevision,
      Canceled: response.canceled,
      Created: response.created,
    }),
  });
}

/** Rejects if the program fails. */
async function runFor(
  encoded: Uint8Array,
  { header }: WatchResponse,
  program: readonly string[],
  call: Call,
): Promise<void> {
  const { type, kv } = decode(Event, encoded);
  const { key, value, modRevision } = decode(KeyValue, kv);
  // The revision of the response can be later. A script that continues after it would miss the changes in between.
  const revision = call.program === "etcdctl" ? (header?.revision ?? 0) : modRevision;
  const child = startProgram(program, {
    ...process.env,
    ETCD_WATCH_REVISION: String(revision),
    ETCD_WATCH_EVENT_TYPE: quotedText(type === EventEventType.DELETE ? "DELETE" : "PUT"),
    ETCD_WATCH_KEY: quoted(Buffer.from(key, "latin1")),
    ETCD_WATCH_VALUE: quoted(value),
  });
  const why = await once(child, "exit").then(
    ([code, signal]) => (code === 0 ? undefined : code === null ? `signal: ${signal}` : `exit status ${code}`),
    messageOf,
  );
  if (why === undefined) return;
  process.stderr.write(`command [${program.map(quotedText).join(" ")}] error (${why})\n`);
  throw new CommandFailure(Exit.failed, "");
}
