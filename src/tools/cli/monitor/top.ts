import { setTimeout } from "node:timers/promises";
import { styleText } from "node:util";
import type { StatusResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Command } from "../command.ts";
import { metricsOf } from "../connection/metrics.ts";
import { onCluster } from "../connection/on-cluster.ts";
import type { Session } from "../connection/session.ts";
import { badArguments, requestMessage } from "../failure.ts";
import { flag } from "../flags.ts";
import { sizeText } from "../terminal/size-text.ts";
import { tableText } from "../terminal/table.ts";
import { CLEAR, EVERY_MS, topClients } from "./top-clients.ts";

/** The state of a member at one moment. */
interface Sample {
  readonly address: string;
  readonly at: number;
  readonly status: StatusResponse | undefined;
  /** Undefined if the member does not show its metrics. */
  readonly requests: number | undefined;
  /** Only the metrics tell a replica from a learner. */
  readonly isReplica?: boolean;
  readonly error: string;
}

/** Without a terminal, prints one table and ends. */
export const top: Command = {
  about: "show the live load of the members or of their clients",
  notes: [
    "--clients covers the last 5 to 10 seconds. A user includes its hosts, and a host its connections. -w json prints it once.",
    "TIME adds up the durations of calls, without streams and waits for locks. DELAY is the part in which writes waited for their turn.",
    "LOAD is the share of a sum in which 1 ms counts like 10 kB, 10 requests, or 100 watches or leases.",
    "A lease counts for the connection that got it, until that member restarts. Transactions and leases count for their first key.",
    "Prefixes have up to two folders. Busy members estimate their numbers from a sample, and add small rows to their parents.",
  ],
  flags: [
    flag("cluster", "all members of the cluster; false: only those of --endpoints", "bool", "true"),
    flag("clients", "show the heaviest clients and key prefixes; needs root if authentication is enabled"),
    flag("sort", "with --clients: load, requests, bytes, time, delay, watches or leases", "text", "load"),
    flag("limit", "with --clients: rows of each table (default: 10, or what fits the terminal)", "number"),
  ],
  examples: ["", "--clients"],
  run: onCluster(async (call) => {
    const { flags, session, deps } = call;
    if (flags.bool("clients")) return await topClients(call);
    if (flags.isGiven("sort") || flags.isGiven("limit")) throw badArguments("--sort and --limit need --clients");
    const isLive = process.stdout.isTTY === true;
    const addresses = await session.memberAddresses();
    const members = await Promise.all(addresses.map((address) => session.openMember(address)));
    const sampleAll = (): Promise<Sample[]> =>
      Promise.all(members.map((member, at) => sampleOf(session, addresses[at] as string, member)));
    const interrupted = deps.interruption();
    let before = await sampleAll();
    do {
      await setTimeout(EVERY_MS, undefined, { signal: interrupted }).catch(() => undefined);
      if (interrupted.aborted) return;
      const now = await sampleAll();
      const table = tableText({ head: HEAD, rows: now.map((sample, at) => cellsOf(before[at] as Sample, sample)) });
      deps.out(isLive ? `${CLEAR}${coloured(table)}Ctrl-C ends this view.\n` : table);
      before = now;
    } while (isLive);
  }),
};

async function sampleOf(
  session: Session,
  address: string,
  { connection, endpoint }: Awaited<ReturnType<Session["openMember"]>>,
): Promise<Sample> {
  const at = performance.now();
  try {
    const status = await connection.callAt(endpoint, rpcs.MaintenanceStatus, {}, { timeoutMs: EVERY_MS });
    const metrics = await metricsOf(session, address).catch(() => undefined);
    const isReplica = metrics?.get("quorate_is_replica") === 1;
    return { address, at, status, isReplica, requests: metrics?.get("grpc_server_started_total"), error: "" };
  } catch (error) {
    return { address, at, status: undefined, requests: undefined, error: requestMessage(error) };
  }
}

const HEAD = ["endpoint", "role", "version", "requests/s", "entries/s", "db size", "in use", "term", "errors"];

function cellsOf(before: Sample, { address, at, status, requests, isReplica, error }: Sample): string[] {
  if (status === undefined) return [address, "down", "", "", "", "", "", "", error];
  const perSecond = (now: number | undefined, then: number | undefined): string =>
    now === undefined || then === undefined ? "?" : String(Math.round((1_000 * (now - then)) / (at - before.at)));
  const isLeader = status.leader === status.header?.memberId;
  return [
    address,
    isLeader ? "leader" : isReplica ? "replica" : status.isLearner ? "learner" : "follower",
    status.version,
    perSecond(requests, before.requests),
    perSecond(status.raftAppliedIndex, before.status?.raftAppliedIndex),
    sizeText(status.dbSize),
    sizeText(status.dbSizeInUse),
    String(status.raftTerm),
    status.errors.join(", "),
  ];
}

const coloured = (table: string): string =>
  table.replace(/ leader /g, styleText("green", " leader ")).replace(/ down /g, styleText("red", " down "));
