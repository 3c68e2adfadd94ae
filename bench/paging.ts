import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { decode, encode } from "../proto/codec.ts";
import { RangeRequest, RangeResponse, TxnRequest } from "../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../proto/generated/mvccpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { inParallel, runProgram, wholeNumber } from "../test/support/harness.ts";
import { putOp } from "../test/support/requests.ts";
import { call } from "./call.ts";
import { Connection } from "./connection.ts";
import { machine } from "./machine.ts";
import { PAGE_KEYS } from "./paged-list.ts";
import { startServers } from "./servers.ts";

const PREFIX = "/registry/pods/";
const END = "/registry/pods0";
const VALUE = Buffer.alloc(256, "v");
const MAX_TXN_OPS = 128;
/** The small list has a tenth of the keys. */
const SIZE_FACTOR = 10;
const MOST_GROWTH = 12;
const LEAST_LEAD = 10;
/** A size is listed up to so many times, but no list starts after REPEAT_MS. */
const LISTS = 7;
const REPEAT_MS = 15_000;

const USAGE = `usage: node --import tsx bench/paging.ts [--keys 1000000] [--seconds 100]

Lists a tenth of the keys and then all keys, as Kubernetes does: in pages of ${PAGE_KEYS}, at the revision of the first page. Measures one
member of Quorate, and one of etcd (ETCD_BIN). A list is given up after --seconds. Needs \`npm run build\`. Exits with 1 unless
Quorate takes at most ${MOST_GROWTH} times as long for all keys as for a tenth, and lists all keys at least ${LEAST_LEAD} times as fast as etcd.`;

interface Timing {
  readonly seconds: number;
  /** If false, the list was given up, and `seconds` is a lower bound. */
  readonly isComplete: boolean;
}

const keyOf = (number: number): string => `${PREFIX}default/pod-${String(number).padStart(10, "0")}`;

async function fill(connection: Connection, from: number, to: number, interrupted: AbortSignal): Promise<void> {
  let next = from;
  await inParallel(8, async () => {
    while (next < to) {
      interrupted.throwIfAborted();
      const length = Math.min(MAX_TXN_OPS, to - next);
      const success = Array.from({ length }, () => putOp(keyOf(next++), { value: VALUE }));
      await call(connection, rpcs.KVTxn.path, encode(TxnRequest, TxnRequest.create({ success })));
    }
  });
}

/** Checks each page, and keeps none, so that the client's garbage collector does not slow down the large list. */
async function timeList(
  connection: Connection,
  keys: number,
  limitMs: number,
  interrupted: AbortSignal,
): Promise<Timing> {
  const startedAt = performance.now();
  let [key, revision, listed] = [PREFIX, 0, 0];
  while (listed < keys && performance.now() - startedAt < limitMs) {
    interrupted.throwIfAborted();
    const request = RangeRequest.create({ key, rangeEnd: END, limit: PAGE_KEYS, revision });
    const page = decode(RangeResponse, await call(connection, rpcs.KVRange.path, encode(RangeRequest, request)));
    if (page.count !== keys - listed) throw new Error(`a page has the count ${page.count}, not ${keys - listed}`);
    listed += page.kvs.length;
    const last = page.kvs.at(-1);
    if (last === undefined || decode(KeyValue, last).key !== keyOf(listed - 1) || page.more !== listed < keys) {
      throw new Error(`the page from ${JSON.stringify(key)} is wrong`);
    }
    key = `${keyOf(listed - 1)}\0`;
    revision ||= page.header?.revision ?? 0;
  }
  return { seconds: (performance.now() - startedAt) / 1_000, isComplete: listed === keys };
}

async function medianOf(list: () => Promise<Timing>): Promise<Timing> {
  const timings: Timing[] = [];
  const deadline = performance.now() + REPEAT_MS;
  while (timings.length < LISTS && performance.now() < deadline) timings.push(await list());
  return timings.sort((a, b) => a.seconds - b.seconds)[(timings.length - 1) >> 1] as Timing;
}

async function measure(
  maker: "quorate" | "etcd",
  fewKeys: number,
  keys: number,
  limitMs: number,
  interrupted: AbortSignal,
) {
  const servers = await startServers(maker, { members: 1, flags: [], dataDirectory: tmpdir(), cpuProfile: undefined });
  let connection: Connection | undefined;
  try {
    const { hostname, port } = new URL(`http://${(await servers.leader()).endpoint}`);
    const open = await Connection.open(hostname, Number(port));
    connection = open;
    await fill(open, 0, fewKeys, interrupted);
    const small = await medianOf(() => timeList(open, fewKeys, limitMs, interrupted));
    await fill(open, fewKeys, keys, interrupted);
    const large = await medianOf(() => timeList(open, keys, limitMs, interrupted));
    return { small, large };
  } finally {
    connection?.close();
    await servers.end();
  }
}

const shown = ({ seconds, isComplete }: Timing): string => `${isComplete ? "" : "over "}${seconds.toFixed(2)}`;

function ratioOf(longer: Timing, shorter: Timing): string {
  if (!shorter.isComplete) return "unknown";
  return `${longer.isComplete ? "" : "over "}${(longer.seconds / shorter.seconds).toFixed(1)}`;
}

await runProgram(USAGE, async (interrupted) => {
  const { values } = parseArgs({
    options: { keys: { type: "string", default: "1000000" }, seconds: { type: "string", default: "100" } },
  });
  const [keys, limitMs] = [wholeNumber("keys", values.keys), 1_000 * wholeNumber("seconds", values.seconds)];
  const fewKeys = Math.ceil(keys / SIZE_FACTOR);
  const here = machine(tmpdir());
  console.log(`${here.cpu}, ${here.cores} cores, load ${here.load.toFixed(1)}, Node ${here.node}, etcd ${here.etcd}\n`);
  const quorate = await measure("quorate", fewKeys, keys, limitMs, interrupted);
  const etcd = await measure("etcd", fewKeys, keys, limitMs, interrupted);
  const [few, all] = [fewKeys, keys].map((count) => count.toLocaleString("en-US"));
  console.log(`| Program | ${few} keys, s | ${all} keys, s | Ratio |\n|---|---|---|---|`);
  for (const [name, { small, large }] of Object.entries({ quorate, etcd })) {
    console.log(`| ${name} | ${shown(small)} | ${shown(large)} | ${ratioOf(large, small)} |`);
  }
  const { seconds, isComplete } = quorate.large;
  const isLinear = isComplete && seconds <= MOST_GROWTH * quorate.small.seconds;
  const isAhead = isComplete && etcd.large.seconds >= LEAST_LEAD * seconds;
  const verdict = (isMet: boolean): string => (isMet ? "met" : "**missed**");
  console.log(`\nQuorate's ratio has a target of at most ${MOST_GROWTH}: ${verdict(isLinear)}.`);
  console.log(
    `For ${all} keys, etcd's time divided by Quorate's is ${ratioOf(etcd.large, quorate.large)}, with a target of at least ${LEAST_LEAD}: ${verdict(isAhead)}.`,
  );
  return Number(!isLinear || !isAhead);
});
