/**
 * The history of a run, which the checkers judge: the observations of clients, and those of probes in the members.
 *
 * Words and structures are those of the API. `wire.ts` converts its messages. Keys and values are latin1 strings with one
 * character per byte, so that `<` is byte order. 64-bit ids are bigints. Members have small numbers that are stable
 * during a run.
 *
 * Every record has the simulated time `at` in milliseconds, which is no member's own clock, and `seq`, which increases
 * with every record. "Before" always means a lower `seq`, because many things happen at the same time.
 */

import type * as pb from "../../proto/generated/etcdserverpb.ts";
import type * as mvccpb from "../../proto/generated/mvccpb.ts";
import type { MemberRole } from "../../storage/member-role.ts";

type WithTextValue<Message> = Omit<Message, "value"> & { readonly value: string };

export type KeyValue = WithTextValue<mvccpb.KeyValue>;
export type RangeRequest = { readonly kind: "range" } & pb.RangeRequest;
export type PutRequest = { readonly kind: "put" } & WithTextValue<pb.PutRequest>;
export type DeleteRangeRequest = { readonly kind: "deleteRange" } & pb.DeleteRangeRequest;

export interface Compare {
  readonly key: string;
  readonly rangeEnd: string;
  readonly result: "equal" | "greater" | "less" | "notEqual";
  readonly target:
    | { readonly kind: "version" | "createRevision" | "modRevision"; readonly value: number }
    | { readonly kind: "value"; readonly value: string }
    | { readonly kind: "lease"; readonly value: bigint };
}

export type TxnOp = RangeRequest | PutRequest | DeleteRangeRequest | TxnRequest;

export interface TxnRequest {
  readonly kind: "txn";
  readonly compare: readonly Compare[];
  readonly success: readonly TxnOp[];
  readonly failure: readonly TxnOp[];
}

/** If `id` is 0, the server chooses it. */
export type LeaseGrantRequest = { readonly kind: "leaseGrant"; readonly id: bigint; readonly ttlSeconds: number };

export type Alarm = pb.AlarmMember;
export type AlarmRequest = { readonly kind: "alarm" } & pb.AlarmRequest;

/** A command in the log that concerns keys, leases, alarms or the compact revision. */
export type Command =
  | AlarmRequest
  | PutRequest
  | DeleteRangeRequest
  | TxnRequest
  | LeaseGrantRequest
  | { readonly kind: "leaseRevoke"; readonly id: bigint }
  | { readonly kind: "compact"; readonly revision: number; readonly physical: boolean };

export type Request =
  | RangeRequest
  | Command
  | { readonly kind: "leaseKeepAlive"; readonly id: bigint }
  | { readonly kind: "leaseTimeToLive"; readonly id: bigint; readonly keys: boolean }
  | { readonly kind: "leaseLeases" }
  | { readonly kind: "hashKv"; readonly revision: number }
  | { readonly kind: "status" }
  | { readonly kind: "moveLeader"; readonly target: bigint }
  | MembersRequest;

/** In all responses, `revision` is that of the header, or 0 if there is none. */
export interface RangeResponse {
  readonly kind: "range";
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
  readonly more: boolean;
  readonly count: number;
}
export interface PutResponse {
  readonly kind: "put";
  readonly revision: number;
  readonly prevKv: KeyValue | undefined;
}
export interface DeleteRangeResponse {
  readonly kind: "deleteRange";
  readonly revision: number;
  readonly deleted: number;
  readonly prevKvs: readonly KeyValue[];
}
export type TxnOpResponse = RangeResponse | PutResponse | DeleteRangeResponse | TxnResponse;
export interface TxnResponse {
  readonly kind: "txn";
  readonly revision: number;
  readonly succeeded: boolean;
  readonly responses: readonly TxnOpResponse[];
}

export type Response =
  | TxnOpResponse
  | { readonly kind: "compact" | "moveLeader"; readonly revision: number }
  | { readonly kind: "alarm"; readonly revision: number; readonly alarms: readonly Alarm[] }
  | { readonly kind: "leaseGrant"; readonly revision: number; readonly id: bigint; readonly ttlSeconds: number }
  | { readonly kind: "leaseRevoke"; readonly revision: number }
  /** `ttlSeconds` is 0 if the lease is unknown. */
  | { readonly kind: "leaseKeepAlive"; readonly revision: number; readonly id: bigint; readonly ttlSeconds: number }
  /** `ttlSeconds` is -1 if the lease is unknown. */
  | {
      readonly kind: "leaseTimeToLive";
      readonly revision: number;
      readonly ttlSeconds: number;
      readonly grantedSeconds: number;
      readonly keys: readonly string[];
    }
  | { readonly kind: "leaseLeases"; readonly revision: number; readonly ids: readonly bigint[] }
  | {
      readonly kind: "hashKv";
      readonly revision: number;
      readonly hash: number;
      readonly hashRevision: number;
      readonly compactRevision: number;
    }
  | {
      readonly kind: "status";
      readonly revision: number;
      readonly term: number;
      /** 0n if it knows no leader. */
      readonly leader: bigint;
      readonly commitIndex: number;
      readonly appliedIndex: number;
    }
  /** `added` is the id of the added member. */
  | {
      readonly kind: "members";
      readonly revision: number;
      readonly list: readonly ListedMember[];
      readonly added: bigint | undefined;
    };

/** The member that a response names as its sender. */
export interface Header {
  readonly cluster: bigint;
  readonly member: bigint;
  readonly term: number;
}

/**
 * `refused` means that the request had no effect and will never have one. `unknown` means that it may have an effect
 * now, later or never. An open request is unknown.
 */
export type Outcome =
  | { readonly kind: "ok"; readonly response: Response; readonly header?: Header | undefined }
  | { readonly kind: "refused"; readonly reason: string }
  | { readonly kind: "unknown"; readonly reason: string };

export interface Stamp {
  readonly at: number;
  readonly seq: number;
}

/** One request of a client and its outcome. Each keep-alive is an operation, also on a stream. */
export interface Operation {
  readonly client: number;
  /** The number of the member that got the request. */
  readonly member: number;
  readonly request: Request;
  readonly invoked: Stamp;
  /** When the client got the response or gave up. Undefined while it waits. */
  returned: Stamp | undefined;
  outcome: Outcome;
}

/** If `watchId` is 0, the server chooses the id. */
export type WatchRequest = Omit<pb.WatchCreateRequest, "filters"> & {
  readonly noPut: boolean;
  readonly noDelete: boolean;
};

export interface WatchEvent {
  readonly kind: "put" | "delete";
  readonly kv: KeyValue;
  readonly prevKv: KeyValue | undefined;
}

export interface WatchResponse extends Omit<pb.WatchResponse, "header" | "events"> {
  readonly header?: Header | undefined;
  readonly revision: number;
  readonly events: readonly WatchEvent[];
}

export type WatchMessage =
  | { readonly kind: "create"; readonly request: WatchRequest }
  | { readonly kind: "cancel"; readonly watchId: bigint }
  | { readonly kind: "progressRequest" }
  | { readonly kind: "response"; readonly response: WatchResponse }
  /** The client receives nothing after this: there was an error, the connection was lost, or the client closed it. */
  | { readonly kind: "end"; readonly reason: string };

export type WatchRecord = Stamp & WatchMessage;

/** One watch stream with all its messages in both directions, in order. A resumed watch has a new stream. */
export interface WatchStream {
  readonly id: number;
  readonly client: number;
  readonly member: number;
  readonly opened: Stamp;
  readonly records: WatchRecord[];
}

/** `hash` covers type and data. `isChange` marks membership changes. */
export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly hash: number;
  readonly isChange?: boolean;
}

/** One entry of the member list. */
export type ListedMember = Omit<pb.Member, "ID" | "isLearner" | "isReplica"> & {
  readonly id: bigint;
  readonly role: MemberRole;
};

export type MembersRequest =
  | { readonly kind: "members"; readonly change: "list"; readonly linearizable: boolean }
  | { readonly kind: "members"; readonly change: "add"; readonly peerURL: string; readonly isLearner: boolean }
  | { readonly kind: "members"; readonly change: "promote" | "remove"; readonly id: bigint }
  | { readonly kind: "members"; readonly change: "demote"; readonly id: bigint }
  | { readonly kind: "members"; readonly change: "update"; readonly id: bigint; readonly peerURL: string };

/**
 * The observations of probes. A *life* is one start of a member's process. The lives of a member are numbered from 1.
 * In `vote` and `to`, `member` is the number of a member, or 0 for none.
 */
export type Probe = { readonly member: number; readonly life: number } & (
  | {
      /** The member has read its disk and begins to take part. `log` contains everything from `firstIndex` on. */
      readonly kind: "started";
      readonly term: number;
      readonly vote: number;
      readonly commit: number;
      readonly appliedIndex: number;
      readonly firstIndex: number;
      readonly log: readonly LogEntry[];
    }
  | { readonly kind: "ended" }
  /**
   * A fault removed or changed synced data on this member's disk. `lost` means that it returns with an empty disk. Its
   * earlier promises do not count any more. The plan keeps such members a minority.
   */
  | { readonly kind: "damaged"; readonly what: "lost" | "log" | "state" }
  /** The member has replaced its data by the state at this entry. */
  | { readonly kind: "healed"; readonly index: number; readonly term: number }
  /** Ready.softState reports that this member has become leader, or is no longer leader. */
  | { readonly kind: "leader"; readonly term: number }
  | { readonly kind: "deposed"; readonly term: number }
  /** Ready.persist is passed to the log: the hard state, and entries that replace all from the first one on. */
  | {
      readonly kind: "persist";
      readonly hardState: { readonly term: number; readonly vote: number; readonly commit: number } | undefined;
      readonly entries: readonly LogEntry[];
    }
  /** These entries, as they were passed to the log, are on disk. */
  | { readonly kind: "synced"; readonly entries: readonly LogEntry[] }
  /** The member promised that everything up to `index` is on its disk (a MsgAppResp without rejection). */
  | { readonly kind: "acknowledged"; readonly term: number; readonly index: number; readonly to: number }
  /** The member voted for `vote` in `term` (a MsgVoteResp without rejection, or its own MsgVote). */
  | { readonly kind: "voted"; readonly term: number; readonly vote: number }
  /** Raft returned this entry as committed. */
  | { readonly kind: "committed"; readonly entry: LogEntry }
  /** The state machine applied the entry. `command` is undefined if the entry has no `Command`. */
  | {
      readonly kind: "applied";
      readonly entry: LogEntry;
      readonly command: Command | undefined;
      readonly revision: number;
    }
  /** The state machine executed the entry, or refused it ("" if not). */
  | { readonly kind: "decided"; readonly index: number; readonly data: Uint8Array; readonly refusal: string }
  /** The applied member list, after the change in the entry at `index` of `term`, or at the start of the member. */
  | {
      readonly kind: "members";
      readonly index: number;
      readonly term: number;
      readonly voters: readonly number[];
      readonly learners: readonly number[];
      readonly list: readonly ListedMember[];
    }
  /** A hash of the state at `appliedIndex`. For the same `what` and index, all members must have the same hash. */
  | { readonly kind: "state"; readonly appliedIndex: number; readonly what: string; readonly hash: number }
  /**
   * A received snapshot is passed to the log, which will start after it. Until that is on disk, a crash brings the old
   * log back. The state machine never installs the snapshot in this life, because the member starts a new life for it.
   */
  | { readonly kind: "installing"; readonly index: number; readonly term: number }
  /** The log on disk starts after that snapshot. */
  | { readonly kind: "installed"; readonly index: number; readonly term: number }
);

export type ProbeOf<Kind extends Probe["kind"]> = Extract<Probe, { readonly kind: Kind }>;

/** Events that only the fault plan knows. */
export type WorldEvent =
  /**
   * The members that could lead: every voter of the newest membership that runs, is neither paused nor stalled, and can
   * exchange messages in both directions within a heartbeat with enough such voters for a quorum. Recorded when the
   * list changes. Also recorded, unchanged, when a link or a life of these members changes, which restarts the time for
   * an election. `mayWait`: one of them has just started, and may wait for the log of a voter that cannot lead.
   */
  | { readonly kind: "quorum"; readonly members: readonly number[]; readonly mayWait?: boolean }
  /** The faults end: links are repaired, stopped members return, and clients continue. */
  | { readonly kind: "healed" }
  /**
   * Every running member has served a write and a read since the faults ended. From here on, every request must
   * succeed.
   */
  | { readonly kind: "recovered" }
  /** Clients have got their last responses, and watchers have had time to catch up. The final checks may be strict. */
  | { readonly kind: "settled" };

export interface RunFacts {
  readonly electionMs: number;
  readonly heartbeatMs: number;
  /** A member's monotonic clock runs between (1 - maxDrift) and (1 + maxDrift) times as fast as simulated time. */
  readonly maxDrift: number;
  /** The maximum of leases that expire per second on a leader. Further ones have to wait. */
  readonly expiriesPerSecond: number;
  /** The time that a message between two members takes, if they are distant. */
  readonly distanceMs?: number;
  /** The puts that have led to the data with which the cluster starts. None by default. */
  readonly originalPuts?: readonly PutRequest[];
}

export interface Violation {
  readonly checker: string;
  readonly message: string;
  readonly at: number;
}

/** The number of checks of each kind. A run in which a required number is 0 proves nothing. */
export type Counts = Readonly<Record<string, number>>;

/** Reports a violation at the current time. */
export type Report = (message: string) => void;

/** A checker that processes probes as they arrive, and reports violations at once. */
export interface ProbeChecker {
  readonly probe: (probe: Probe, stamp: Stamp) => void;
  readonly world?: (event: WorldEvent, stamp: Stamp) => void;
  /** Called every few simulated seconds, and at the end, so that the checker notices the time. */
  readonly tick?: (stamp: Stamp) => void;
  readonly counts: Counts;
}

/** The first apply of an index, by any member. */
export interface AppliedEntry {
  readonly entry: LogEntry;
  readonly command: Command | undefined;
  readonly revision: number;
  readonly applied: Stamp;
}

/** A member list, when it was first applied anywhere. */
export interface MembersStep {
  readonly index: number;
  readonly term: number;
  /** The last index of each member's log at that time, by member number. */
  readonly logs: ReadonlyMap<number, number>;
  readonly learners: readonly number[];
  readonly voters: readonly number[];
  readonly list: readonly ListedMember[];
  readonly applied: Stamp;
}

export interface Life {
  readonly member: number;
  readonly life: number;
  readonly started: Stamp;
  /** Undefined while it runs. */
  ended: Stamp | undefined;
}

type Election = Stamp & { readonly member: number; readonly term: number };

const NOT_RETURNED: Outcome = { kind: "unknown", reason: "not returned" };

/** Records the run. Clients and probes write, checkers read. It never throws into the observed code. */
export class History {
  readonly facts: RunFacts;
  readonly operations: Operation[] = [];
  readonly streams: WatchStream[] = [];
  /** By index. Index 0 is undefined, and so are entries that no member applied because of a snapshot. */
  readonly log: (AppliedEntry | undefined)[] = [];
  /** In ascending order. No member applies a change before some member has applied the previous one. */
  readonly members: MembersStep[] = [];
  readonly leaders: (Election & { ended?: Stamp })[] = [];
  /** The members that asked for votes. */
  readonly candidates: Election[] = [];
  readonly lives: Life[] = [];
  /** When the run reached each phase. */
  readonly phases: Partial<Record<Exclude<WorldEvent["kind"], "quorum">, Stamp>> = {};
  readonly checkers = new Map<string, ProbeChecker>();
  /** The run can stop as soon as there is a violation. */
  readonly violations: Violation[] = [];
  readonly #now: () => number;
  #seq = 0;
  /** The last index of each member's log. */
  readonly #logs = new Map<number, number>();
  /** Called with every probe, after the checkers. */
  onProbe: (probe: Probe) => void = () => undefined;

  constructor(facts: RunFacts, now: () => number) {
    this.facts = facts;
    this.#now = now;
  }

  stamp(): Stamp {
    return { at: this.#now(), seq: ++this.#seq };
  }

  /** Must be called before the first probe. */
  attach<Checker extends ProbeChecker>(name: string, create: (report: Report, facts: RunFacts) => Checker): Checker {
    const checker = create((message) => this.report(name, message), this.facts);
    this.checkers.set(name, checker);
    return checker;
  }

  report(checker: string, message: string): void {
    this.violations.push({ checker, message, at: this.#now() });
  }

  invoke(client: number, member: number, request: Request): Operation {
    const operation = { client, member, request, invoked: this.stamp(), returned: undefined, outcome: NOT_RETURNED };
    this.operations.push(operation);
    return operation;
  }

  /** Must be called once for each operation. */
  settle(operation: Operation, outcome: Outcome): void {
    if (operation.returned !== undefined) throw new Error(`an operation of client ${operation.client} settled twice`);
    operation.returned = this.stamp();
    operation.outcome = outcome;
  }

  openStream(client: number, member: number): WatchStream {
    const stream = { id: this.streams.length, client, member, opened: this.stamp(), records: [] };
    this.streams.push(stream);
    return stream;
  }

  watched(stream: WatchStream, message: WatchMessage): void {
    stream.records.push({ ...this.stamp(), ...message });
  }

  probe(probe: Probe): void {
    const stamp = this.stamp();
    if (probe.kind === "applied") {
      const { entry, command, revision } = probe;
      this.log[entry.index] ??= { entry, command, revision, applied: stamp };
    } else if (probe.kind === "members") {
      const { index, term, list, voters, learners } = probe;
      if (index > (this.members.at(-1)?.index ?? 0)) {
        this.members.push({ index, term, list, voters, learners, logs: new Map(this.#logs), applied: stamp });
      }
    } else if (probe.kind === "persist") {
      const last = probe.entries.at(-1);
      if (last !== undefined) this.#logs.set(probe.member, last.index);
    } else if (probe.kind === "acknowledged") {
      // The snapshot at which the log will start is not an entry. The member acknowledges it before its next life.
      this.#logs.set(probe.member, Math.max(probe.index, this.#logs.get(probe.member) ?? 0));
    } else if (probe.kind === "leader") {
      this.leaders.push({ ...stamp, member: probe.member, term: probe.term });
    } else if (probe.kind === "voted") {
      if (probe.vote === probe.member) this.candidates.push({ ...stamp, member: probe.member, term: probe.term });
    } else if (probe.kind === "started") {
      this.#logs.set(probe.member, probe.log.at(-1)?.index ?? probe.firstIndex - 1);
      this.lives.push({ member: probe.member, life: probe.life, started: stamp, ended: undefined });
    } else if (probe.kind === "ended") {
      const life = this.lives.findLast(({ member }) => member === probe.member);
      if (life !== undefined) life.ended ??= stamp;
    }
    if (probe.kind === "deposed" || probe.kind === "ended") {
      const election = this.leaders.findLast(({ member }) => member === probe.member);
      if (election !== undefined) election.ended ??= stamp;
    }
    for (const checker of this.checkers.values()) checker.probe(probe, stamp);
    this.onProbe(probe);
  }

  world(event: WorldEvent): void {
    const stamp = this.stamp();
    if (event.kind !== "quorum") this.phases[event.kind] ??= stamp;
    for (const checker of this.checkers.values()) checker.world?.(event, stamp);
  }

  tick(): void {
    const stamp = this.stamp();
    for (const checker of this.checkers.values()) checker.tick?.(stamp);
  }
}

/** When an operation returned. An open one lasts forever. */
export function seqOf(returned: Stamp | undefined): number {
  return returned?.seq ?? Infinity;
}
