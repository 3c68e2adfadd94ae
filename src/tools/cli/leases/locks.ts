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
import { KeyPrefix } from "../../../client/key-prefix.ts";
import { wireKey, wireRange } from "../../../client/key-range.ts";
import { Turn } from "../../../client/turn.ts";
import { bytes } from "../../../client/value-codec.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit } from "../failure.ts";
import { flag } from "../flags.ts";
import { rangeViews } from "../keys/key-views.ts";
import { WatchStream } from "../keys/watch-stream.ts";
import { startProgram } from "../terminal/child-program.ts";
import { clamped } from "../terminal/go-text.ts";
import type { Printer } from "../terminal/printer.ts";

/** The time to live of a session in Go's client. */
const ELECTION_TTL_SECONDS = 60;
const allKeys = (connection: Connection) => ({ connection, prefix: KeyPrefix.none, codec: bytes });

export const lock: Command = {
  args: "NAME [PROGRAM ARGS]",
  about: "hold a lock while a program runs, or until an interrupt",
  notes: ["PROGRAM gets ETCD_LOCK_KEY and ETCD_LOCK_REV. Put -- before it if it has flags."],
  flags: [flag("ttl", "seconds after which others get the lock if this command fails", "number", "10")],
  examples: ["deploy -- ./deploy.sh --all"],
  run: onCluster(async (call) => {
    const { args, flags, session, deps } = call;
    const [name, ...program] = args;
    if (name === undefined) throw badArguments("lock takes a lock name argument and an optional command to execute");
    const connection = await session.connection;
    const signal = deps.interruption(true);
    const ttlSeconds = clamped(flags.number("ttl"));
    await using turn = await Turn.wait(allKeys(connection), name, new Uint8Array(), { signal, ttlSeconds });
    if (program.length > 0) return await runWith(turn, program);
    await hold(call, connection, turn, signal, "session expired");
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
    const connection = await session.connection;
    const signal = deps.interruption(true);
    if (proposal === undefined) return await observe(connection, name, call.printer, signal);
    const options = { signal, ttlSeconds: ELECTION_TTL_SECONDS };
    await using turn = await Turn.wait(allKeys(connection), name, Buffer.from(proposal), options);
    await hold(call, connection, turn, signal, "elect: session expired");
  }),
};

/** Prints the key of the turn, and keeps the turn until the user interrupts the command. */
async function hold(
  { printer }: Call,
  connection: Connection,
  turn: Turn,
  interrupted: AbortSignal,
  expired: string,
): Promise<void> {
  const response = await connection.call(rpcs.KVRange, { key: wireKey(turn.key) }, { isRepeatable: true });
  if (response.kvs.length === 0) throw new CommandFailure(Exit.failed, "lock lost on init");
  printer.response(rpcs.KVRange, response, rangeViews(printer, response));
  const ended = AbortSignal.any([interrupted, turn.signal]);
  if (!ended.aborted) await once(ended, "abort");
  if (!interrupted.aborted) throw new CommandFailure(Exit.failed, expired);
}

/** Runs a program while the lock is held. The exit code is that of the program. */
async function runWith({ key, token }: Turn, program: readonly string[]): Promise<void> {
  const child = startProgram(program, { ETCD_LOCK_KEY: key, ETCD_LOCK_REV: String(token), ...process.env });
  const [code, signal] = (await once(child, "exit")) as [number | null, string | null];
  if (code === 0) return;
  throw new CommandFailure(code ?? Exit.failed, code === null ? `signal: ${signal}` : `exit status ${code}`);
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
