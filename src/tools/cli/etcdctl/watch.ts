import { once } from "node:events";
import { decode } from "../../../../proto/codec.ts";
import type { WatchCreateRequest, WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { wireKey, wireRange } from "../../../client/key-range.ts";
import { startProgram } from "./child-program.ts";
import type { Action, Call } from "./command.ts";
import { badArguments, CommandFailure, Exit, messageOf } from "./failure.ts";
import { type ParsedWords, parseFlags } from "./flags.ts";
import { clamped, quoted, quotedText } from "./go-text.ts";
import { messageValue } from "./json.ts";
import type { Line, Printer } from "./printer.ts";
import { wordsOf } from "./txn.ts";
import { WatchStream } from "./watch-stream.ts";

export const watch: Action = async (call) => {
  if (call.flags.bool("interactive")) return await watchInteractively(call);
  const plan = planOf(call);
  await print(new WatchStream(await call.session.connection, plan.request), call, plan.program);
  throw new CommandFailure(Exit.interrupted, "watch is canceled by the server");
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
  const { input, session, deps, commands } = call;
  const connection = await session.connection;
  const streams: WatchStream[] = [];
  const ended = new AbortController();
  const flags = commands.find(({ name }) => name === "watch")?.flags ?? [];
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
      const parsed = parseFlags(flags, words);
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
async function print(stream: WatchStream, { printer, deps }: Call, program: readonly string[]): Promise<void> {
  for await (const response of stream.responses()) {
    if (response.canceled) deps.err(`watch was canceled (${reasonOf(response)})\n`);
    else if (response.events.length === 0) deps.out(`progress notify: ${response.header?.revision ?? 0}\n`);
    printWatch(printer, response);
    for (const event of program.length === 0 ? [] : response.events) await runFor(event, response, program);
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
async function runFor(encoded: Uint8Array, { header }: WatchResponse, program: readonly string[]): Promise<void> {
  const { type, kv } = decode(Event, encoded);
  const { key, value } = decode(KeyValue, kv);
  const child = startProgram(program, {
    ...process.env,
    ETCD_WATCH_REVISION: String(header?.revision ?? 0),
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
