import type { Backend } from "../../../storage/backend.ts";
import type { CurrentState, MemberState, StateName } from "../../platform/member-state.ts";
import type { Config } from "../config/config.ts";
import type { AdoptionDeps } from "../datadir/etcd/adoption.ts";
import type { DataWatch } from "../datadir/files/data-watch.ts";
import type { EntryDeaths } from "../datadir/start/entry-deaths.ts";
import type { MemberData } from "../datadir/start/member-data.ts";
import type { Member, MemberDeps } from "../member/member.ts";
import type { PeerHttpHandler, PeerResponse } from "../peer/transport.ts";
import type { Source } from "../recovery/source.ts";

export interface RunnerEvents extends Pick<MemberDeps, "onFatal" | "onRemoved"> {
  /** Replaces `onRemoved` for a member with --join that was removed while it ran. The loop continues unless it is stopped. */
  readonly onRemovedWithJoin?: () => void;
}

/** The machine on which a member runs: clock, disk, network and client port. */
export interface Host extends Omit<MemberDeps, `on${string}` | "entryDeaths" | "createAutopilot"> {
  /** A host that reports the state, as in its probes, passes the object in which the loop keeps it. */
  readonly state?: CurrentState;
  /** The free space of the disk with this directory. */
  readonly freeBytes?: (directory: string) => Promise<number>;
  /** Sets the handler that answers peers while no transport is open, and always at the paths of the process. */
  readonly answerPeers?: (handler: PeerHttpHandler) => void;
  /** Sets the function that tells the doctor what data this process has. */
  readonly answerDoctor?: (describe: () => Source) => void;
  /** `onFailure` is called when the open store fails. The member must then stop. `isForRepair` also opens one with lost rows. */
  readonly openBackend: (path: string, onFailure?: (error: unknown) => void, isForRepair?: boolean) => Promise<Backend>;
  /** The request is a POST for the path of --join, and a GET otherwise. */
  readonly askPeer: (url: string, path: string, timeoutMs: number, body?: Buffer) => Promise<PeerResponse>;
  /** Whether a recent call of `askPeer` has failed because of a certificate. */
  readonly hasTlsFailure?: () => boolean;
  /** The content of --join-token-file. */
  readonly joinToken?: string | undefined;
  readonly resolveHost: (host: string) => Promise<string>;
  /** Finds the other members for the flags --discovery-... */
  readonly discover?: (config: Config, signal: AbortSignal) => Promise<Config>;
  /** Opens all ports that are not open yet. */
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

/** What the loop gives to each of its parts. */
export interface LoopDeps extends Omit<Host, "state"> {
  readonly state: MemberState;
  readonly config: Config;
  readonly stopSignal: AbortSignal;
  /** The member may still repair its data without its peers, so it tells no survey that it is stuck before this time. */
  readonly expectRepairUntil?: (time: number) => void;
  readonly setState: (state: StateName, reason?: string) => void;
}

export interface AttachedPorts {
  /** Serves all requests from now on. */
  ready(): void;
  /** Running calls may take `graceMs`. Then they are canceled. With `isReplaced`, new clients wait for the next incarnation. */
  close(graceMs: number, isReplaced?: boolean): Promise<void>;
}
