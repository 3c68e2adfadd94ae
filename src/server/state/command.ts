import type { InternalRaftRequest } from "../../../proto/generated/etcdserverpb.ts";
import type { KeyEvent, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import type { ApiError } from "../../api/errors.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import type { AlarmList } from "./alarms.ts";
import type { Access } from "./auth/access.ts";
import type { AuthState } from "./auth/auth-state.ts";
import type { ClusterState } from "./cluster.ts";
import type { Lessor } from "./lessor.ts";
import type { ApplyResult, AuthFact, LeaseFact } from "./machine.ts";

/** One request for the log. Exactly one field is set. */
export type Command = Partial<Omit<InternalRaftRequest, "header" | "ID" | "v2">>;

/** The replicated state that commands read and change. */
export interface State {
  readonly mvcc: Mvcc;
  readonly lessor: Lessor;
  readonly cluster: ClusterState;
  readonly alarms: AlarmList;
  readonly auth: AuthState;
  /** The largest response. It differs between members, so it must not influence the state. */
  readonly answerBytes?: number | undefined;
  /** The index of the entry that is being applied. */
  readonly index: number;
  readonly meter: Meter;
}

/**
 * One replicated command. Request is the message that holds its arguments. Members that do not know a command stop before
 * it, so older ones limit when a new command may be submitted (CONTRIBUTING.md).
 */
export interface CommandDefinition<Request> {
  /**
   * Applies the command. `wanted` is true on the member whose client waits for the response. It must not influence the
   * state, because the other members apply the same command with `wanted` false.
   *
   * A command whose work depends on the state is a generator (slices.ts). Before its last slice, it may only change keys,
   * inside an open change, and attach or detach them. Readers see neither until the entry ends.
   */
  apply(state: State, request: Request, wanted: boolean): Effect | Sliced<Effect>;
  /**
   * Everything in the request that needs a permission. Absent if the command needs none, because only members propose it,
   * or because the member that received the request has checked it.
   */
  accesses?(state: State, request: Request): readonly Access[];
  /** Whether the alarm CORRUPT refuses the command. The alarm NOSPACE refuses a request whose quota bytes are not 0. */
  readonly isRefusedWhenCorrupt: boolean;
  /** Members propose it only to keep the cluster running, so the audit log leaves it out. */
  readonly isRoutine?: true;
  /** Absent if the command adds no data. */
  readonly cost?: CommandCost<Request>;
}

export interface CommandCost<Request> {
  /** The bytes that the command may add to the state store, as the quota counts them. */
  quotaBytes(request: Request): number;
  /** The bytes that it may add to the V8 heap of each member. Values do not count, because they are on the disk. */
  heapBytes(request: Request): number;
  /** Whether the entry is applied during the alarm NOSPACE in spite of its quota bytes. */
  passesAlarm?(request: Request): boolean;
}

export type CommandName = Exclude<keyof InternalRaftRequest, "ID" | "header" | "v2" | "history">;

/** Definitions by the name of their field in InternalRaftRequest. */
export type CommandDefinitions = {
  readonly [Name in CommandName]: CommandDefinition<NonNullable<InternalRaftRequest[Name]>>;
};

export interface Effect {
  readonly result: ApplyResult;
  readonly events: readonly KeyEvent[];
  readonly leases: readonly LeaseFact[];
  /** Absent if the command changed nothing about users, roles and logins. */
  readonly auth?: AuthFact;
}

export const NO_EVENTS: readonly KeyEvent[] = [];
export const NO_LEASES: readonly LeaseFact[] = [];
export const NO_RESULT: ApplyResult = { kind: "none" };

/** The effect of a command that changed no key and no lease. */
export function effectOf(result: ApplyResult): Effect {
  return { result, events: NO_EVENTS, leases: NO_LEASES };
}

export function failed(error: ApiError): Effect {
  return effectOf({ kind: "error", error });
}

export function done(response: unknown, wanted: boolean): Effect {
  return effectOf(wanted ? { kind: "response", response } : NO_RESULT);
}
