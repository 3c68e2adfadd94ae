import { once } from "node:events";
import { decode } from "../../../../proto/codec.ts";
import {
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  RangeResponse,
} from "../../../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { wireKey, wireRange } from "../../../client/key-range.ts";
import type { Turn } from "../../../client/turn.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit } from "../failure.ts";
import { flag } from "../flags.ts";
import { rangeViews } from "../keys/key-views.ts";
import { WatchStream } from "../keys/watch-stream.ts";
import { clamped } from "../terminal/go-text.ts";
import type { Printer } from "../terminal/printer.ts";
import { Holding } from "./holding.ts";
import { runJob } from "./job/run-job.ts";
import { claimPeriod, readSkipping, SKIPPING_FLAGS } from "./skipping.ts";

/** The time to live of a session in Go's client. */
const ELECTION_TTL_SECONDS = 60;

export const lock: Command = {
  args: "NAME [PROGRAM ARGS]",
  about: "hold a lock while a program runs, or until an interrupt",
  notes: [
    "PROGRAM gets ETCD_LOCK_KEY and ETCD_LOCK_REV. The flags of lock stand before it.",
    "If the lock cannot be renewed, PROGRAM and its children are ended before",
    "another client can get the lock, and the command fails.",
    "The exit code is 75 if --wait or --once-per skips the run.",
  ],
  flags: [
    flag("ttl", "seconds after which others get the lock if this command fails", "number", "10"),
    ...SKIPPING_FLAGS,
  ],
  examples: ["deploy -- ./deploy.sh --all", "--once-per=24h report ./report.sh"],
  programAt: 1,
  run: onCluster(async (call) => {
    const { args, flags, session, deps } = call;
    const [name, ...program] = args;
    if (name === undefined) throw badArguments("lock takes a lock name argument and an optional command to execute");
    if (call.program === "quorate") refuseEmptyWords(call);
    const { waitMs, period } = readSkipping(call);
    const connection = await session.connection;
    const signal = deps.interruption(true);
    const ttlSeconds = clamped(flags.number("ttl"));
    const request = { name, value: new Uint8Array(), ttlSeconds, signal, waitMs };
    await Holding.during(connection, request, async (holding, turn) => {
      if (program.length === 0) return await hold(call, holding, turn, signal, "session expired");
      // The claim follows the lock, so a command that does not get the lock leaves the period to the others.
      if (period !== undefined) await claimPeriod(connection, name, period, AbortSignal.any([signal, holding.signal]));
      await runJob({ words: program, holding, turn, interrupted: signal }, call);
    });
  }),
};

export const elect: Command = {
  args: "NAME [VALUE]",
  about: "lead an election until an interrupt, or print its leaders",
  flags: [{ ...flag("listen", "print the leaders instead of taking part"), short: "l" }],
  examples: ["scheduler host1", "scheduler --listen"],
  run: onCluster(async (call) => {
    const { args, flags, session, deps } = call;
    const [name, proposal, ...more] = args;
    if (name === undefined || more.length > 0) {
      throw badArguments("elect takes one election name argument and an optional proposal argument");
    }
    const isListening = flags.bool("listen");
    if (proposal === undefined && !isListening) throw badArguments("no proposal argument but -l not set");
    if (proposal !== undefined && isListening) throw badArguments("proposal given but -l is set");
    if (name === "" && call.program === "quorate") throw badArguments("the name of the election is empty");
    const connection = await session.connection;
    const signal = deps.interruption(true);
    if (proposal === undefined) return await observe(connection, name, call.printer, signal);
    const request = { name, value: Buffer.from(proposal), ttlSeconds: ELECTION_TTL_SECONDS, signal };
    await Holding.during(connection, request, (holding, turn) =>
      hold(call, holding, turn, signal, "elect: session expired"),
    );
  }),
};

/** An empty variable would make the program the name of the lock, or hold the lock without end. */
function refuseEmptyWords({ args: [name, ...program], beforeDashes }: Call): void {
  if (name === "" || (beforeDashes === 0 && !name?.startsWith("-"))) throw badArguments("the lock has no name");
  if (beforeDashes === 1 && program.length === 0) throw badArguments("no program follows after --");
}

/** Prints the key of the turn, and keeps the turn until the user interrupts the command. */
async function hold(
  { printer, session }: Call,
  { signal: lost }: Holding,
  turn: Turn,
  interrupted: AbortSignal,
  expired: string,
): Promise<void> {
  const options = { isRepeatable: true, signal: lost };
  const response = await (await session.connection).call(rpcs.KVRange, { key: wireKey(turn.key) }, options);
  if (response.kvs.length === 0) throw new CommandFailure(Exit.failed, "lock lost on init");
  printer.response(rpcs.KVRange, response, rangeViews(printer, response));
  const ended = AbortSignal.any([interrupted, lost]);
  if (!ended.aborted) await once(ended, "abort");
  if (!interrupted.aborted) throw new CommandFailure(Exit.failed, expired);
}

/** Prints the present leader, and then each new one and each new value, until the user interrupts the command. */
async function observe(connection: Connection, name: string, printer: Printer, signal: AbortSignal): Promise<void> {
  const range = wireRange({ prefix: `${name}/` });
  const show = (header: RangeResponse["header"], row: Uint8Array): void => {
    const response = RangeResponse.create({ header, kvs: [row] });
    printer.response(rpcs.KVRange, response, rangeViews(printer, response));
  };
  while (!signal.aborted) {
    const first = {
      ...range,
      limit: 1,
      sortTarget: RangeRequestSortTarget.CREATE,
      sortOrder: RangeRequestSortOrder.ASCEND,
    };
    const { header, kvs } = await connection.call(rpcs.KVRange, first, { isRepeatable: true });
    const reached = header?.revision ?? 0;
    const [row] = kvs;
    if (row !== undefined) show(header, row);
    const watched = row === undefined ? range : { key: decode(KeyValue, row).key };
    const stream = new WatchStream(connection, { ...watched, startRevision: reached + 1, reached }, signal);
    await nextLeader(stream, row === undefined, show);
  }
}

/** Resolves when there may be another leader. */
async function nextLeader(
  stream: WatchStream,
  isVacant: boolean,
  show: (header: RangeResponse["header"], row: Uint8Array) => void,
): Promise<void> {
  for await (const { events, header } of stream.responses()) {
    for (const event of events) {
      const { type, kv } = decode(Event, event);
      if (isVacant !== (type === EventEventType.DELETE)) return;
      if (!isVacant) show(header, kv);
    }
  }
}
