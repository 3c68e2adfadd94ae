import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { wireRange } from "../../../client/key-range.ts";
import type { Command } from "../command.ts";
import { metricsOf } from "../connection/metrics.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { CommandFailure, Exit, requestMessage } from "../failure.ts";
import { type Flag, flag } from "../flags.ts";
import { anyPrefixFlag, checkedPrefix } from "../keys/range-flags.ts";
import { progressLine } from "../terminal/progress-line.ts";

const SIZES: Readonly<Record<string, string>> = { small: "s", medium: "m", large: "l", xLarge: "xl" };

/** `writesPerSecond` is for `check perf`, and `keys` for `check datascale`. */
const LOADS = new Map([
  ["s", { clients: 50, writesPerSecond: 150, keys: 10_000 }],
  ["m", { clients: 200, writesPerSecond: 1_000, keys: 100_000 }],
  ["l", { clients: 500, writesPerSecond: 8_000, keys: 1_000_000 }],
  ["xl", { clients: 1_000, writesPerSecond: 15_000, keys: 3_000_000 }],
]);
const PERF_SECONDS = 60;

/** The limits of a cluster that passes, in seconds. */
const SLOWEST = 0.5;
const DEVIATION = 0.1;
const CLEANUP_MS = 30_000;

const checkFlags = (name: string): readonly Flag[] => [
  flag("load", "s, m, l or xl", "text", "s"),
  flag("prefix", "what the keys begin with", "text", `/etcdctl-check-${name}/`),
  anyPrefixFlag,
  flag("auto-compact", "compact the history afterwards"),
  flag("auto-defrag", "free the disk space afterwards"),
];

/** Writes at the rate of the load for a minute, and checks how long the writes take. */
export const perf: Command = {
  about: "write for a minute, and check how long the writes take",
  flags: checkFlags("perf"),
  examples: ["--load s"],
  run: onCluster(async (call) => {
    const { writesPerSecond, clients } = loadOf(call);
    const { connection, prefix } = await prepared(call);
    const progress = progressLine();
    const start = performance.now();
    let started = 0;
    const interrupted = call.deps.interruption();
    const times = new Times();
    await inParallel(clients, async () => {
      for (;;) {
        const due = start + (started++ * 1_000) / writesPerSecond;
        if (due >= start + PERF_SECONDS * 1_000 || interrupted.aborted) return;
        await setTimeout(Math.max(0, due - performance.now()));
        progress.show(Math.floor((performance.now() - start) / 1_000), PERF_SECONDS, "s");
        await times.measure(() => connection.call(rpcs.KVPut, { key: keyIn(prefix, 256), value: Buffer.alloc(1_024) }));
      }
    });
    const perSecond = (times.count * 1_000) / (performance.now() - start);
    progress.end();
    await clean(call, connection, prefix);
    if (interrupted.aborted) throw interrupted.reason;
    const hasErrors = times.errors > 0;
    const isFast = perSecond > 0.9 * writesPerSecond;
    const isPrompt = times.slowest <= SLOWEST;
    const isSteady = times.deviation <= DEVIATION;
    const isFine = !hasErrors && isFast && isPrompt && isSteady;
    const lines = [
      ...(hasErrors ? [`FAIL: too many errors: ${times.errors}, such as ${times.lastError}`] : []),
      `${isFast ? "PASS: Throughput is" : "FAIL: Throughput too low:"} ${Math.round(perSecond)} writes/s`,
      `${isPrompt ? "PASS: Slowest request took" : "Slowest request took too long:"} ${times.slowest.toFixed(6)}s`,
      `${isSteady ? "PASS: Stddev is" : "Stddev too high:"} ${times.deviation.toFixed(6)}s`,
      isFine ? "PASS" : "FAIL",
    ];
    call.deps.out(`${lines.join("\n")}\n`);
    if (!isFine) throw new CommandFailure(Exit.failed, "");
  }),
};

/** Writes keys, and reports how much memory a member needs for them. */
export const datascale: Command = {
  about: "write many keys, and print how much memory they take",
  flags: checkFlags("datascale"),
  examples: ["--load s"],
  run: onCluster(async (call) => {
    const { keys, clients } = loadOf(call);
    const { connection, prefix } = await prepared(call);
    const [address = ""] = await call.session.addresses;
    const memory = async (): Promise<number> => {
      const bytes = (await metricsOf(call.session, address)).get("process_resident_memory_bytes");
      if (bytes === undefined) throw new CommandFailure(Exit.failed, `${address} does not report its memory`);
      return bytes;
    };
    const before = await memory();
    call.deps.out(
      `Start data scale check for work load [${keys} key-value pairs, 1024 bytes per key-value, ${clients} concurrent clients].\n`,
    );
    const progress = progressLine();
    const times = new Times();
    let started = 0;
    await inParallel(clients, async () => {
      while (started++ < keys) {
        progress.show(started, keys, "keys");
        await times.measure(() => connection.call(rpcs.KVPut, { key: keyIn(prefix, 512), value: Buffer.alloc(512) }));
      }
    });
    progress.end();
    const after = await memory();
    await clean(call, connection, prefix);
    if (times.errors > 0) {
      call.deps.out(`FAIL: too many errors: ${times.errors}, such as ${times.lastError}\n`);
      throw new CommandFailure(Exit.failed, "");
    }
    call.deps.out(`PASS: Approximate system memory used : ${((after - before) / (1 << 20)).toFixed(2)} MB.\n`);
  }),
};

function loadOf({ flags }: Call) {
  const name = flags.text("load");
  const load = LOADS.get(SIZES[name] ?? name);
  if (load === undefined) throw new CommandFailure(Exit.badFeature, `unknown load option ${name}`);
  return load;
}

/** Rejects if there are keys with the prefix, because they are deleted after the check. */
async function prepared({ session, flags, program }: Call) {
  const prefix = flags.text("prefix");
  if (program === "quorate") checkedPrefix(prefix, flags, "--prefix");
  const connection = await session.connection;
  const range = { ...wireRange({ prefix }), limit: 1, keysOnly: true };
  const { kvs } = await connection.call(rpcs.KVRange, range, { isRepeatable: true });
  if (kvs.length === 0) return { connection, prefix };
  throw new CommandFailure(
    Exit.invalidInput,
    `prefix "${prefix}" has keys. Use another --prefix, or delete them if an earlier check has left them`,
  );
}

const keyIn = (prefix: string, size: number): string =>
  prefix + Buffer.concat([randomBytes(10), Buffer.alloc(size - 10)]).toString("latin1");

async function inParallel(count: number, work: () => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: count }, work));
}

async function clean({ flags, deps, session }: Call, connection: Connection, prefix: string): Promise<void> {
  const options = { timeoutMs: CLEANUP_MS, isRepeatable: true };
  const { header } = await connection.call(rpcs.KVDeleteRange, wireRange({ prefix }), options);
  const revision = header?.revision ?? 0;
  if (flags.bool("auto-compact")) {
    deps.out(`Compacting with revision ${revision}\n`);
    await connection.call(rpcs.KVCompact, { revision, physical: true }, { timeoutMs: CLEANUP_MS });
    deps.out(`Compacted with revision ${revision}\n`);
  }
  for (const address of flags.bool("auto-defrag") ? await session.addresses : []) {
    deps.out(`Defragmenting "${address}"\n`);
    const member = await session.openMember(address);
    await member.connection.callAt(member.endpoint, rpcs.MaintenanceDefragment, {}, { timeoutMs: CLEANUP_MS });
    deps.out(`Defragmented "${address}"\n`);
  }
}

/** The durations of requests in seconds. */
class Times {
  count = 0;
  errors = 0;
  lastError = "";
  slowest = 0;
  #sum = 0;
  #squares = 0;

  async measure(request: () => Promise<unknown>): Promise<void> {
    const start = performance.now();
    try {
      await request();
    } catch (error) {
      this.errors++;
      this.lastError = requestMessage(error);
    }
    const seconds = (performance.now() - start) / 1_000;
    this.count++;
    this.slowest = Math.max(this.slowest, seconds);
    this.#sum += seconds;
    this.#squares += seconds ** 2;
  }

  get deviation(): number {
    if (this.count === 0) return 0;
    return Math.sqrt(Math.max(0, this.#squares / this.count - (this.#sum / this.count) ** 2));
  }
}
