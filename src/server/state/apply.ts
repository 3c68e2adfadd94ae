import { AlarmType, type InternalRaftRequest, ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import { fail, unreachable } from "../../../raft/assert.ts";
import {
  type ConfChange,
  type ConfState,
  ENTRY_CONF_CHANGE,
  ENTRY_NORMAL,
  type Entry,
  type NodeId,
  type SnapshotMetadata,
} from "../../../raft/types.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { CONF_STATE, encodeUint64, TERM } from "../../../storage/schema.ts";
import { confStateJson } from "../../../storage/stored-json.ts";
import { ANONYMOUS, type Caller } from "../../api/caller.ts";
import { type ApiError, errors } from "../../api/errors.ts";
import { Meter, type Sliced } from "../../platform/scheduling/meter.ts";
import type { AlarmList } from "./alarms.ts";
import type { AuthState } from "./auth/auth-state.ts";
import { type ClusterState, listedMember, type MemberChange } from "./cluster.ts";
import {
  type CommandDefinition,
  done,
  type Effect,
  effectOf,
  failed,
  NO_EVENTS,
  NO_RESULT,
  type State,
} from "./command.ts";
import { decodeCommand, decodeConfChange, type EntryCommand } from "./entry.ts";
import type { Lessor } from "./lessor.ts";
import type { Applied, AppliedInPart, StateMachine } from "./machine.ts";
import { UnknownCommandError } from "./unknown-command.ts";

const NO_CHANGE: ConfChange = { kind: "none" };
const NO_EFFECT = effectOf(NO_RESULT);
/** Events are returned after this many slices. An entry with fewer has all its events in its result, which is faster for watchers. */
const EVENT_SLICES = 4;

/** A command that is being applied in slices. */
interface Unfinished {
  readonly requestId: bigint;
  readonly command: string;
  readonly slices: Sliced<Effect>;
  /** The slices so far in which it has had events. */
  slicesWithEvents: number;
  earlierEvents: number;
}

/**
 * Applies entries to the replicated state. entry.ts reads them. `apply` throws UnknownCommandError before any change if
 * this version does not know the command.
 */
export class Machine implements StateMachine {
  readonly #backend: Backend;
  readonly mvcc: Mvcc;
  readonly leases: Lessor;
  readonly cluster: ClusterState;
  readonly alarms: AlarmList;
  readonly auth: AuthState;
  readonly #state: { -readonly [Name in keyof State]: State[Name] };
  #point: SnapshotMetadata;
  #unfinished: Unfinished | undefined;

  constructor(backend: Backend, state: Omit<State, "index" | "meter">, point: SnapshotMetadata) {
    this.#backend = backend;
    this.#state = { ...state, index: point.index, meter: new Meter() };
    this.mvcc = state.mvcc;
    this.leases = state.lessor;
    this.cluster = state.cluster;
    this.alarms = state.alarms;
    this.auth = state.auth;
    this.#point = point;
  }

  get appliedIndex(): number {
    return this.#point.index;
  }

  get appliedTerm(): number {
    return this.#point.term;
  }

  get confState(): ConfState {
    return this.#point.confState;
  }

  get isInEntry(): boolean {
    return this.#unfinished !== undefined;
  }

  /**
   * An entry at or below appliedIndex has no effect, so the driver may replay entries that were applied. An entry that
   * leaves a gap is a bug of this member.
   */
  apply(entry: Entry, wanted: (requestId: bigint) => boolean, sliceWork: number): Applied | AppliedInPart;
  apply(entry: Entry, wanted: (requestId: bigint) => boolean): Applied;
  apply(entry: Entry, wanted: (requestId: bigint) => boolean, sliceWork = Number.POSITIVE_INFINITY) {
    if (entry.index <= this.#point.index) {
      return this.#applied(entry, 0n, NO_EFFECT, undefined, entry.type === ENTRY_NORMAL ? undefined : NO_CHANGE);
    }
    if (entry.index !== this.#point.index + 1) {
      fail(`entry ${entry.index} was applied on top of entry ${this.#point.index}`);
    }
    this.#state.index = entry.index;
    this.#state.meter.refill(sliceWork);
    const applied = this.#unfinished ? this.#applySlice(entry, this.#unfinished) : this.#applyNext(entry, wanted);
    if (applied.result === undefined) return applied;
    const { term, confState } = this.#point;
    this.#point = { index: entry.index, term: entry.term, confState };
    this.#backend.putAppliedIndex(entry.index);
    if (entry.term !== term) this.#backend.put("meta", TERM, encodeUint64(entry.term));
    return applied;
  }

  #applyNext(entry: Entry, wanted: (requestId: bigint) => boolean): Applied | AppliedInPart {
    try {
      return entry.type === ENTRY_NORMAL ? this.#applyNormal(entry, wanted) : this.#applyConf(entry, wanted);
    } catch (error) {
      throw error instanceof UnknownCommandError ? new UnknownCommandError(error.what, entry.index) : error;
    }
  }

  #applied(
    { index }: Entry,
    requestId: bigint,
    { result, events, leases, auth }: Effect,
    command?: string,
    confChange?: ConfChange,
    earlierEvents = 0,
  ): Applied {
    const revision = this.mvcc.currentRevision;
    return {
      index,
      command,
      requestId,
      result,
      revision,
      events,
      earlierEvents,
      confChange,
      leaderEntry: false,
      leases,
      auth,
    };
  }

  #applyNormal(entry: Entry, wanted: (requestId: bigint) => boolean): Applied | AppliedInPart {
    const decoded = decodeCommand(entry.data);
    if (decoded.kind === "unknown") throw new UnknownCommandError(decoded.what);
    if (decoded.kind === "empty") return { ...this.#applied(entry, 0n, NO_EFFECT), leaderEntry: true };
    if (decoded.kind === "v2") return { ...this.#applied(entry, 0n, NO_EFFECT), isV2Write: decoded.isWrite };
    const { requestId, command } = decoded;
    const effect = this.#execute(decoded, wanted(requestId));
    if ("result" in effect) return this.#applied(entry, requestId, effect, command.name);
    this.leases.beginDrafts();
    this.#unfinished = { requestId, command: command.name, slices: effect, slicesWithEvents: 0, earlierEvents: 0 };
    return this.#applySlice(entry, this.#unfinished);
  }

  #applySlice(entry: Entry, unfinished: Unfinished): Applied | AppliedInPart {
    const { done, value: effect } = unfinished.slices.next();
    if (done) {
      this.#unfinished = undefined;
      this.#backend.unfinishedRevision = undefined;
      this.leases.endDrafts();
      return this.#applied(
        entry,
        unfinished.requestId,
        effect,
        unfinished.command,
        undefined,
        unfinished.earlierEvents,
      );
    }
    this.#backend.unfinishedRevision = this.mvcc.currentRevision + 1;
    const isDue = this.mvcc.hasEvents && ++unfinished.slicesWithEvents % EVENT_SLICES === 0;
    const events = isDue ? this.mvcc.takeEvents() : NO_EVENTS;
    unfinished.earlierEvents += events.length;
    return { requestId: unfinished.requestId, events };
  }

  #execute({ request, command }: Extract<EntryCommand, { kind: "command" }>, wanted: boolean): Effect | Sliced<Effect> {
    const { name, definition } = command;
    const payload = request[name];
    const denial = this.#permissionRefusal(definition, request, payload);
    if (denial !== undefined) return effectOf({ kind: "error", error: denial, isDenial: true });
    const refusal = this.#alarmRefusal(definition, payload);
    return refusal === undefined ? definition.apply(this.#state, payload, wanted) : failed(refusal);
  }

  /** Checks the user's current permissions, which can be fewer than when the request was proposed. */
  #permissionRefusal(
    definition: CommandDefinition<unknown>,
    { header }: InternalRaftRequest,
    payload: unknown,
  ): ApiError | undefined {
    if (!this.auth.isEnabled || definition.accesses === undefined) return undefined;
    const caller: Caller = header === undefined ? ANONYMOUS : { user: header.username, revision: header.authRevision };
    for (const access of definition.accesses(this.#state, payload)) {
      const refusal = this.auth.refusal(caller, access);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  /** While both alarms are active, clients get the error of CORRUPT. */
  #alarmRefusal({ isRefusedWhenCorrupt, cost }: CommandDefinition<unknown>, payload: unknown): ApiError | undefined {
    if (this.alarms.isActive(AlarmType.CORRUPT)) return isRefusedWhenCorrupt ? errors.corrupt : undefined;
    if (cost === undefined || !this.alarms.isActive(AlarmType.NOSPACE)) return undefined;
    return cost.quotaBytes(payload) > 0 && !cost.passesAlarm?.(payload) ? errors.noSpace : undefined;
  }

  /** An invalid membership change has no effect here or in raft. Its proposer gets the error. */
  #applyConf(entry: Entry, wanted: (requestId: bigint) => boolean): Applied {
    const { type, data } = entry;
    const change = type === ENTRY_CONF_CHANGE ? decodeConfChange(data) : undefined;
    if (change === undefined) {
      throw new UnknownCommandError(`a membership change in an unknown format (entry type ${type})`);
    }
    const plan = this.cluster.plan(change);
    if (plan.kind === "unknown") throw new UnknownCommandError(plan.what);
    let confChange = NO_CHANGE;
    let effect: Effect;
    if (plan.kind === "error") {
      effect = failed(plan.error);
    } else {
      this.cluster.perform(plan.change);
      const { kind } = plan.change;
      if (kind !== "add" && kind !== "update") this.alarms.roleChanged(kind, change.nodeId);
      confChange = raftChange(plan.change);
      const confState = nextConfState(this.#point.confState, confChange);
      this.#point = { ...this.#point, confState };
      this.#backend.put("meta", CONF_STATE, Buffer.from(confStateJson(confState)));
      effect = done(this.#memberResponse(plan.change), wanted(change.id));
    }
    return this.#applied(entry, change.id, effect, undefined, confChange);
  }

  /** Returns all members after the change. The header has no revision, as in etcd. */
  #memberResponse(change: MemberChange): object {
    const header = ResponseHeader.create();
    const members = this.cluster.members().map(listedMember);
    if (change.kind !== "add") return { header, members };
    return { header, member: members.find(({ ID }) => ID === change.member.id), members };
  }
}

function raftChange(change: MemberChange): ConfChange {
  switch (change.kind) {
    case "add":
      return { kind: change.member.role === "voter" ? "addVoter" : "addLearner", node: change.member.id };
    case "promote":
      return { kind: "addVoter", node: change.id };
    case "demote":
      return { kind: "addLearner", node: change.id };
    case "remove":
      return { kind: "remove", node: change.id };
    case "update":
      return NO_CHANGE;
    default:
      return unreachable(change);
  }
}

function nextConfState({ voters, learners }: ConfState, change: ConfChange): ConfState {
  if (change.kind === "none") return { voters, learners };
  const update = (nodes: readonly NodeId[], includesNode: boolean): NodeId[] => {
    const others = nodes.filter((node) => node !== change.node);
    return includesNode ? [...others, change.node].sort((a, b) => (a < b ? -1 : 1)) : others;
  };
  return {
    voters: update(voters, change.kind === "addVoter"),
    learners: update(learners, change.kind === "addLearner"),
  };
}
