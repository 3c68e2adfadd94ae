import {
  type PutRequest,
  type RangeRequest,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  type RangeResponse,
} from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection, Origin } from "../../../client/connection.ts";
import { type WireRange, wireKey, wireRange } from "../../../client/key-range.ts";
import { isStuck, requestErrorOf } from "../../../client/request-error.ts";
import { shortestAttemptMs } from "../../../client/request-queue.ts";
import type { Command, Program } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import type { Session } from "../connection/session.ts";
import { badArguments, CommandFailure, Exit } from "../failure.ts";
import { type Flags, flag, type ParsedWords } from "../flags.ts";
import { leaseIdOf } from "../leases/lease-id.ts";
import { clamped } from "../terminal/go-text.ts";
import { deleteViews, putViews, rangeViews } from "./key-views.ts";
import {
  anyPrefixFlag,
  consistencyFlag,
  fromKeyFlag,
  prefixFlag,
  prevKvFlag,
  RANGE_NOTE,
  rangeFlag,
  refuseUnnamedRange,
} from "./range-flags.ts";

type Words = Pick<ParsedWords, "args" | "flags">;

export const put: Command = {
  args: "KEY [VALUE]",
  about: "write a key",
  notes: [
    "Without VALUE, the value is read from the standard input.",
    "Put -- before a key or value that begins with -.",
  ],
  flags: [
    flag("lease", "the key disappears with this lease (hexadecimal id)", "text", "0"),
    prevKvFlag,
    flag("ignore-value", "keep the present value"),
    flag("ignore-lease", "keep the present lease"),
  ],
  examples: ["/config/color blue"],
  run: onCluster(async ({ args, flags, input, session, printer, program, deps }) => {
    // Scripts for etcdctl can have further words, as in `put KEY VALUE --prev-kv true`.
    const used = program === "etcdctl" ? args.slice(0, 2) : args;
    if (used.length < args.length) deps.err("warning: put ignores the arguments after the value\n");
    const request = await putRequest({ args: used, flags }, session, async () => input.all());
    const response = await (await session.connection).call(rpcs.KVPut, request);
    printer.response(rpcs.KVPut, response, putViews(printer, response));
  }),
};

export const get: Command = {
  args: "KEY [END]",
  about: "read a key, or a range of keys",
  notes: [RANGE_NOTE],
  flags: [
    prefixFlag,
    fromKeyFlag,
    consistencyFlag,
    flag("order", "ASCEND or DESCEND", "text"),
    flag("sort-by", "CREATE, KEY, MODIFY, VALUE or VERSION", "text"),
    flag("limit", "print at most this many keys", "number"),
    flag("rev", "read the keys as they were at this revision", "number"),
    flag("min-create-rev", "only keys that were created at this revision or later", "number"),
    flag("max-create-rev", "only keys that were created at this revision or earlier", "number"),
    flag("min-mod-rev", "only keys that were last changed at this revision or later", "number"),
    flag("max-mod-rev", "only keys that were last changed at this revision or earlier", "number"),
    flag("stream", "receive the keys in several responses (RangeStream of etcd 3.7)"),
    flag("keys-only", "no values"),
    flag("count-only", "only the number of keys (with --write-out=fields)"),
    flag("print-value-only", "no keys (with --write-out=simple)"),
  ],
  examples: ["/config/color", "--prefix /config/ --keys-only"],
  run: onCluster(async ({ args, flags, program, session, printer }) => {
    const request = rangeRequest({ args, flags }, program);
    const options = { isRepeatable: true, needsNoLeader: request.serializable === true };
    const connection = await session.connection;
    const response = await (flags.bool("stream")
      ? streamedRange(connection, request)
      : connection.call(rpcs.KVRange, request, options));
    if (flags.bool("count-only") && printer.format !== "fields") {
      throw badArguments("--count-only is only for `--write-out=fields`");
    }
    const isValueOnly = flags.bool("print-value-only");
    if (isValueOnly && printer.format !== "simple") {
      throw badArguments("print-value-only is only for `--write-out=simple`");
    }
    printer.response(rpcs.KVRange, response, rangeViews(printer, response, isValueOnly));
  }),
};

/** Tries other members while one has no leader or makes no progress. */
async function streamedRange(connection: Connection, request: Partial<RangeRequest>): Promise<RangeResponse> {
  const deadline = Date.now() + connection.timeoutMs;
  for (let attempt = 0; ; attempt++) {
    const origin = await connection.ready();
    try {
      return await streamedRangeAt(origin, request, deadline);
    } catch (error) {
      if (!isStuck(requestErrorOf(error))) throw error;
      await connection.recover(error, origin, attempt);
      if (deadline - Date.now() < shortestAttemptMs(connection.timeoutMs)) throw error;
    }
  }
}

/** Joins the responses of RangeStream. Only the last one has the header and the count. */
async function streamedRangeAt(
  { endpoint, credentials }: Origin,
  request: Partial<RangeRequest>,
  deadline: number,
): Promise<RangeResponse> {
  const metadata = request.serializable ? credentials.anyMember : credentials.withLeader;
  const call = endpoint.open(rpcs.KVRangeStream, { metadata, deadline });
  call.end(rpcs.KVRangeStream.request.create(request));
  const parts: RangeResponse[] = [];
  try {
    for await (const { rangeResponse } of call) if (rangeResponse !== undefined) parts.push(rangeResponse);
  } catch (error) {
    throw requestErrorOf(error);
  }
  const last = parts.at(-1);
  if (last?.header === undefined)
    throw new CommandFailure(Exit.failed, "the stream has ended before its last response");
  return { ...last, kvs: parts.flatMap(({ kvs }) => kvs) };
}

export const del: Command = {
  args: "KEY [END]",
  about: "delete a key, or a range of keys",
  notes: ['END needs --range. To delete all keys, use --from-key "".'],
  flags: [prefixFlag, anyPrefixFlag, fromKeyFlag, rangeFlag, prevKvFlag],
  examples: ["/config/color", "--prefix /config/"],
  run: onCluster(async ({ args, flags, program, session, printer }) => {
    const request = deleteRequest({ args, flags }, program);
    const response = await (await session.connection).call(rpcs.KVDeleteRange, request);
    printer.response(rpcs.KVDeleteRange, response, deleteViews(printer, response));
  }),
};

/** `readValue` returns the value if the command line has none. */
export async function putRequest(
  { args, flags }: Words,
  session: Session,
  readValue: () => Promise<Uint8Array>,
): Promise<Partial<PutRequest>> {
  const [key, given, ...more] = args;
  const ignoreValue = flags.bool("ignore-value");
  const usage = "put command needs 1 argument and input from stdin or 2 arguments";
  if (key === undefined || more.length > 0) throw badArguments(usage);
  if (ignoreValue && given !== undefined) {
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set");
  }
  const refusal = (why: string) => badArguments(`bad lease ID (${why}), expecting ID in Hex`);
  const lease = await leaseIdOf(flags.text("lease"), session, refusal);
  let value: Uint8Array = new Uint8Array();
  if (!ignoreValue) {
    value = given === undefined ? await readValue() : Buffer.from(given);
    if (given === undefined && value.length === 0) throw badArguments(usage);
  }
  return {
    key: wireKey(key),
    value,
    lease,
    prevKv: flags.bool("prev-kv"),
    ignoreValue,
    ignoreLease: flags.bool("ignore-lease"),
  };
}

const ORDERS: Readonly<Record<string, number>> = { "": 0, ...RangeRequestSortOrder };
const { MOD, ...SAME_NAMES } = RangeRequestSortTarget;
const TARGETS: Readonly<Record<string, number>> = { "": RangeRequestSortTarget.KEY, MODIFY: MOD, ...SAME_NAMES };

export function rangeRequest({ args, flags }: Words, program: Program): Partial<RangeRequest> {
  if (args.length === 0 || (args.length > 2 && program === "quorate")) {
    throw badArguments("get command needs one argument as key and an optional argument as range_end");
  }
  if (flags.bool("keys-only") && flags.bool("count-only")) {
    throw badArguments("`--keys-only` and `--count-only` cannot be set at the same time, choose one");
  }
  const range = rangeOf({ args, flags });
  const sortOrder = ORDERS[flags.text("order").toUpperCase()];
  if (sortOrder === undefined) throw badFeature(`bad sort order ${flags.text("order")}`);
  const sortTarget = TARGETS[flags.text("sort-by").toUpperCase()];
  if (sortTarget === undefined) throw badFeature(`bad sort target ${flags.text("sort-by")}`);
  const [minCreateRevision, maxCreateRevision] = revisionBounds(flags, "Create");
  const [minModRevision, maxModRevision] = revisionBounds(flags, "Mod");
  return {
    ...range,
    minCreateRevision,
    maxCreateRevision,
    minModRevision,
    maxModRevision,
    serializable: isSerializable(flags.text("consistency")),
    limit: clamped(flags.number("limit")),
    revision: Math.max(0, clamped(flags.number("rev"))),
    // Go's client leaves the order to the server if it is the usual one.
    sortOrder: sortTarget === TARGETS["KEY"] && sortOrder === RangeRequestSortOrder.ASCEND ? 0 : sortOrder,
    sortTarget,
    keysOnly: flags.bool("keys-only"),
    countOnly: flags.bool("count-only"),
  };
}

/** Reads a pair of flags such as --min-mod-rev and --max-mod-rev. 0 is no bound. */
function revisionBounds(flags: Flags, kind: "Create" | "Mod"): readonly [min: number, max: number] {
  const bound = (side: string): number => Math.max(0, clamped(flags.number(`${side}-${kind.toLowerCase()}-rev`)));
  const [min, max] = [bound("min"), bound("max")];
  if (max > 0 && min > max) throw badFeature(`getMin${kind}Rev(=${min}) > getMax${kind}Rev(=${max})`);
  return [min, max];
}

const badFeature = (message: string): CommandFailure => new CommandFailure(Exit.badFeature, message);

export function isSerializable(consistency: string): boolean {
  if (consistency === "s" || consistency === "l") return consistency === "s";
  throw badFeature(`unknown consistency flag "${consistency}"`);
}

export function deleteRequest({ args, flags }: Words, program: Program): WireRange & { readonly prevKv: boolean } {
  if (args.length === 0 || args.length > 2) {
    throw badArguments("del command needs one argument as key and an optional argument as range_end");
  }
  if (program === "quorate") refuseUnnamedRange(args, flags, "delete");
  return { ...rangeOf({ args, flags }), prevKv: flags.bool("prev-kv") };
}

/** Reads a key, with its end or with one of the flags --prefix and --from-key. */
function rangeOf({ args: [key = "", end], flags }: Words): WireRange {
  const [isPrefix, isFromKey] = [flags.bool("prefix"), flags.bool("from-key")];
  if (isPrefix && isFromKey) {
    throw badArguments("`--prefix` and `--from-key` cannot be set at the same time, choose one");
  }
  if (end !== undefined && (isPrefix || isFromKey)) {
    throw badArguments("too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
  }
  if (isPrefix) return wireRange({ prefix: key });
  return isFromKey ? wireRange({ from: key }) : { key: wireKey(key), rangeEnd: wireKey(end ?? "") };
}
