/**
 * Rounds in which every member of a running cluster is replaced on its own data directory: etcd by Quorate, and Quorate by
 * etcd again. Clients write, watch and hold leases all the time.
 */
import { decode } from "../../proto/codec.ts";
import { Event, KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Cluster, MemberProcess } from "../support/cluster.ts";
import { LEASED, Leases } from "./leases.ts";
import { Following, Load, PUTS } from "./load.ts";
import { type Binaries, type Ending, type Program, Programs, type Security } from "./programs.ts";
import { Record } from "./record.ts";

export interface RoundsOptions extends Binaries, Security {
  readonly rounds: number;
  readonly putsPerSecond: number;
  /** How long a member is down in one of the changes of each round. */
  readonly downSeconds: number;
  readonly say: (line: string) => void;
  /** Aborted to end after the current change, with the results so far. */
  readonly ended?: AbortSignal;
}

export interface Change {
  readonly what: string;
  readonly ending: Ending;
  /** The longest time without an acknowledged put. */
  readonly gapMs: number;
}

export interface Outcome {
  readonly changes: readonly Change[];
  readonly acknowledged: number;
  readonly unknown: number;
  readonly leases: { readonly renewals: number; readonly expired: number };
  readonly hashes: number;
  readonly problems: readonly string[];
}

/** What happens beside a change, in turns. */
const EVENTS = ["nothing", "compaction", "transfer", "long stop"] as const;

export async function playRounds(options: RoundsOptions): Promise<Outcome> {
  const { rounds, putsPerSecond, downSeconds, say } = options;
  const programs = await Programs.start(options, options);
  const { cluster, users } = programs;
  const asRoot = { timeoutMs: 60_000, metadata: { ...users?.asRoot } };
  const record = new Record();
  const canceled = (reason: string): void => record.report(`a watch was canceled: ${reason}`);
  const watches = cluster.members.map((member) => {
    const watcher = record.watcher(member.name);
    const onEvent = (event: Uint8Array, revision: number): void =>
      watcher.event(revision, Number(decode(KeyValue, decode(Event, event).kv).value.toString()));
    return new Following(cluster, member, PUTS, onEvent, canceled);
  });
  const load = new Load(cluster, record, putsPerSecond);
  const leases = new Leases(cluster, record);
  const leased = new Following(cluster, cluster.member(0), LEASED, (event) => leases.event(event), canceled);
  const changes: Change[] = [];
  let hashes = 0;

  const checkWatches = async (): Promise<void> => {
    const client = cluster.client(cluster.member(0));
    for (const prefix of [PUTS, LEASED]) {
      const { header } = await client.put(`${prefix}mark`, "0", {}, 60_000);
      const following = [...watches, leased].filter((watch) => watch.prefix === prefix);
      await Promise.all(
        following.map(async (watch) => {
          const { member } = watch;
          if (await watch.reaches(header?.revision ?? 0)) return;
          record.report(`a watch of ${prefix} at ${member.name} (${programs.of(member)}) stalled`);
        }),
      );
    }
  };
  const replace = async (member: MemberProcess, to: Program, ending: Ending, beside: string): Promise<void> => {
    if (options.ended?.aborted) return;
    load.resetLongestGap();
    const what = `${programs.of(member)} -> ${to}`;
    const next = await programs.change(member, to, ending, async () => {
      for (const watch of [...watches, leased]) watch.leave(member);
      if (beside === "long stop") await new Promise((resolve) => setTimeout(resolve, downSeconds * 1_000));
    });
    const gapMs = load.resetLongestGap();
    changes.push({ what, ending, gapMs });
    await checkWatches();
    if (beside === "compaction")
      await compact(cluster, Math.min(...watches.map(({ next }) => next), leased.next), asRoot);
    if (beside === "transfer") await transfer(cluster, asRoot);
    await compareHashes(cluster, record, asRoot);
    await users?.check(cluster.client(next), record);
    hashes++;
    say(
      `${changes.length} changes, ${record.acknowledged} puts: ${member.name} ${what} (${ending}, ${beside}), ` +
        `${Math.round(gapMs)} ms without a put, ${record.problems.length} problems`,
    );
  };

  try {
    for (let round = 0; round < rounds; round++) {
      const endings = ["SIGTERM", round % 2 === 0 ? "SIGKILL" : "SIGTERM"] as const;
      // An ordinary restart, for comparison.
      await replace(cluster.member(0), "etcd", "SIGTERM", "nothing");
      for (const to of ["Quorate", "etcd"] as const) {
        for (const [i, name] of cluster.members.map((member) => member.name).entries()) {
          const member = cluster.members.find((one) => one.name === name) as MemberProcess;
          const beside = EVENTS[(round + i) % EVENTS.length] as string;
          await replace(member, to, endings[i % 2] as Ending, beside);
        }
      }
    }
    await load.stop();
    await leases.stop();
    await checkWatches();
    record.finish();
  } finally {
    leases.end();
    for (const watch of [...watches, leased]) watch.stop();
    await load.stop().catch(() => undefined);
    await programs.destroy();
  }
  return {
    changes,
    acknowledged: record.acknowledged,
    unknown: load.failures,
    leases: { renewals: leases.renewals, expired: leases.expired },
    hashes,
    problems: record.problems,
  };
}

/** Options of a call that only root may make. */
interface AsRoot {
  readonly timeoutMs: number;
  readonly metadata: { readonly [name: string]: string };
}

/** Keeps what a watch still needs. */
async function compact(cluster: Cluster, before: number, asRoot: AsRoot): Promise<void> {
  const [client] = cluster.members.map((member) => cluster.client(member));
  if (before > 2) await client?.unary(rpcs.KVCompact, { revision: before - 1 }, asRoot);
}

async function transfer(cluster: Cluster, asRoot: AsRoot): Promise<void> {
  const { timeoutMs, metadata } = asRoot;
  // etcd 3.5 gives its status only to root.
  const leader = await cluster.leader(timeoutMs, metadata);
  const next = cluster.members.find((member) => member !== leader && member.running) as MemberProcess;
  const { header } = await cluster.client(next).status(timeoutMs, metadata);
  await cluster.client(leader).unary(rpcs.MaintenanceMoveLeader, { targetID: header?.memberId ?? 0n }, asRoot);
}

/** All members must have the same keys, revisions and leases at one revision. */
export async function compareHashes(cluster: Cluster, record: Record, asRoot: AsRoot): Promise<void> {
  const clients = cluster.members.map((member) => cluster.client(member));
  const { header } = await (clients[0] as (typeof clients)[0]).range({ key: PUTS }, 60_000);
  const revision = header?.revision ?? 0;
  const hashes = await Promise.all(
    clients.map(async (client) => {
      // After a linearizable read, the member has applied this revision.
      await client.range({ key: PUTS }, 60_000);
      return (await client.unary(rpcs.MaintenanceHashKV, { revision }, asRoot)).hash;
    }),
  );
  if (new Set(hashes).size > 1) record.report(`at revision ${revision}, the members have the hashes ${hashes.join()}`);
}
