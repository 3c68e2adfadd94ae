import type { Backend } from "../../../storage/backend.ts";
import { hexId } from "../../api/ids.ts";
import type { Config } from "../../config/config.ts";
import { type BootDeps, bootstrap } from "../../datadir/bootstrap.ts";
import type { DataWatch } from "../../datadir/data-watch.ts";
import type { EntryDeaths } from "../../datadir/entry-deaths.ts";
import type { AdoptionDeps } from "../../datadir/etcd/adoption.ts";
import type { MemberData } from "../../datadir/member-data.ts";
import type { PeerResponse } from "../../peer/transport.ts";
import { durationText } from "../../platform/metrics/slow-steps.ts";
import { type Member, type MemberDeps, startMember } from "../member.ts";
import { replayCheck } from "../replay.ts";
import { type HealingPorts, SelfHealing } from "./healing/self-healing.ts";
import type { WaitingDeps } from "./healing/waiting.ts";

const SLOW_SYNC_MS = 1_000;

/** The machine on which a member runs: clock, disk, network and client port. */
export interface Host
  extends Omit<MemberDeps, keyof LifeEvents | "onLostEntries" | "onCorrupt" | "onDamagedLog" | "entryDeaths">,
    HealingPorts,
    Pick<BootDeps, "onEmptyDisk">,
    Pick<WaitingDeps, "freeBytes" | "setWaiting"> {
  /** `onFailure` is called when the open store fails. The member must then stop. `isForRepair` also opens one with lost rows. */
  readonly openBackend: (path: string, onFailure?: (error: unknown) => void, isForRepair?: boolean) => Promise<Backend>;
  /** With a body, the request is a POST. */
  readonly askPeer: (url: string, path: string, timeoutMs: number, body?: Buffer) => Promise<PeerResponse>;
  /** The content of --join-token-file. */
  readonly joinToken?: string | undefined;
  readonly resolveHost: (host: string) => Promise<string>;
  /** Finds the other members for the flags --discovery-... */
  readonly discover?: (config: Config) => Promise<Config>;
  /** Opens all ports before the first life, if they are free. Otherwise the life reports the error. */
  readonly openPorts?: () => Promise<void>;
  /**
   * Connects a member that has just started with the ports for clients and metrics. Clients get its status as soon as
   * `isReplayed` returns true. `stopping` is aborted when the member begins to stop.
   */
  readonly attachPorts: (member: Member, stopping: AbortSignal, isReplayed: () => boolean) => Promise<AttachedPorts>;
  /** The first step of a stop: accepts no more clients, and tells the connected ones to go elsewhere. They are still served. */
  readonly sendClientsOn?: () => Promise<void>;
  /** Only for a real disk. */
  readonly dataWatch?: DataWatch | undefined;
  /** Only for a real disk. */
  readonly openEntryDeaths?: ((data: MemberData) => Promise<EntryDeaths>) | undefined;
  /** Only needed for --adopt-etcd. */
  readonly adoption?: AdoptionDeps["adoption"];
  /** Called after the data directory was opened. The member starts with the data that it returns. */
  readonly onOpened?: (data: MemberData) => Promise<MemberData>;
}

export interface AttachedPorts {
  /** Serves all requests from now on. */
  ready(): void;
  /** Running calls may take `graceMs`. Then they are canceled. With `isReplaced`, new clients wait for the next life. */
  close(graceMs: number, isReplaced?: boolean): Promise<void>;
}

export interface LifeEvents extends Pick<MemberDeps, "onFatal" | "onRemoved"> {
  /** The member received a snapshot, or has another reason. The caller must end its life and open the next one from the disk. */
  readonly onReplaced: (why?: string) => void;
}

/** One life of a member, from the opening of its data directory to its stop. */
export interface Life {
  readonly member: Member;
  /** Resolves when the member serves clients, or when its life has ended before that. */
  serve(): Promise<void>;
  /** Resolves when all data is on disk and all work has ended. See AttachedPorts.close. */
  end(graceMs: number, isReplaced?: boolean): Promise<void>;
}

/** `signal` ends the wait of a member that cannot heal yet. The result then rejects with its reason. */
export async function openLife(
  config: Config,
  host: Host,
  ofCaller: LifeEvents,
  signal: AbortSignal = new AbortController().signal,
): Promise<Life> {
  const { log, dataWatch } = host;
  const given = unlessLost(host, ofCaller);
  // A forced cluster has no other members.
  const healing = config.heal && !config.forceNewCluster ? new SelfHealing(config, host, given) : undefined;
  let entryDeaths: EntryDeaths | undefined;
  const onFatal = (error: unknown): void => {
    entryDeaths?.failed(error);
    (healing ?? given).onFatal(error);
  };
  const events = { ...given, onFatal };
  const openBackend = (path: string): Promise<Backend> => host.openBackend(path, events.onFatal);
  const { env, observer } = host;
  const onWalSync = () => {
    const startedAt = env.now();
    return (): void => {
      const now = env.now();
      const ms = now - startedAt;
      dataWatch?.logSynced(now);
      observer.logSyncs.observe(ms / 1_000);
      observer.steps.add("sync the log", startedAt, now);
      if (ms <= SLOW_SYNC_MS) return;
      log.warn({ took: durationText(ms), "expected-duration": durationText(SLOW_SYNC_MS) }, "slow fdatasync");
    };
  };
  const onWalWrite = (bytes: number): void => {
    observer.logBytes += bytes;
  };
  const open = () => bootstrap(config, { ...host, openBackend, onWalSync, onWalWrite });
  const found = await (healing?.open(open, signal) ?? open());
  const data = (await host.onOpened?.(found)) ?? found;
  const isReplayed = replayCheck(data);
  if (host.openEntryDeaths) entryDeaths = await host.openEntryDeaths(data);
  await dataWatch?.record(host.disk);
  const member = await startMember(config, data, { ...host, ...events, ...healing?.watch(data), entryDeaths });
  dataWatch?.start((path) => {
    const advice =
      "do not stop this process before `quorate backup` has saved its state, unless the other members have a leader";
    log.error(
      { path, advice },
      "the data directory was deleted, moved or replaced; this member accepts no more writes",
    );
    member.withdraw().catch(given.onFatal);
  });
  healing?.started(member, data);
  log.info(
    {
      "member-id": hexId(data.memberId),
      "cluster-id": hexId(data.clusterId),
      "applied-index": member.server.status().raftAppliedIndex,
      "etcd-version": member.server.versions().server,
    },
    "joined the cluster's peers",
  );
  const stopping = new AbortController();
  const hasEnded = (): boolean => stopping.signal.aborted;
  /** They may still be opening when the life ends. The next life needs their addresses. */
  let attaching: Promise<AttachedPorts> | undefined;
  return {
    member,
    async serve() {
      observer.state = { name: "starting" };
      attaching = host.attachPorts(member, stopping.signal, isReplayed);
      const ports = await attaching;
      try {
        await member.ready;
      } catch (error) {
        // A stop also makes `ready` reject. That is no error.
        if (hasEnded()) return;
        if (healing?.ending !== undefined) return await healing.ending;
        throw error;
      }
      if (hasEnded()) return;
      observer.state = { name: "serving" };
      ports.ready();
    },
    async end(graceMs, isReplaced = false) {
      observer.state = { name: isReplaced ? "opening" : "stopping" };
      stopping.abort();
      // `serve` has reported a port that could not be opened.
      const ports = await attaching?.catch(() => undefined);
      await ports?.close(graceMs, isReplaced);
      await member.stop().finally(() => dataWatch?.stop());
    },
  };
}

/** Without its files, a process may have the last copy of the data. So it neither ends nor starts again. */
function unlessLost({ dataWatch, log }: Host, events: LifeEvents): LifeEvents {
  return {
    ...events,
    onFatal(error) {
      if (dataWatch?.isLost()) log.warn({ error: String(error) }, "an operation failed without the data directory");
      else events.onFatal(error);
    },
    onReplaced(why) {
      if (!dataWatch?.isLost()) events.onReplaced(why);
    },
  };
}
