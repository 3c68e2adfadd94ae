import { getOrCreate } from "../collections.ts";
import { type History, type Operation, seqOf } from "../history.ts";
import { isReadTxn, REFUSAL } from "./model.ts";
import { DEACTIVATE } from "./model-alarms.ts";
import { isSameResponse } from "./same-response.ts";
import type { Step, Truth } from "./truth.ts";
import { toJson } from "./verdict.ts";

/**
 * Assigns each command in the log to the operation of a client.
 *
 * Requests with equal bytes are interchangeable, so any assignment is valid that matches responses and times. Steps are
 * processed in the order in which they took effect. A step is assigned to a successful operation that was in progress
 * and got the right response. If there are several, the one that returned first is chosen, because it has the fewest
 * other choices. Operations with an unknown outcome have no end, so they only get the remaining steps.
 */
export interface Placement {
  /** Successful operations, and those that were refused by apply, for which there is no step. */
  readonly unplaced: readonly Operation[];
  /** Steps that no client requested. */
  readonly phantoms: readonly Step[];
  /** Revokes that no client has to have requested, because members revoke expired leases. */
  readonly expiries: readonly Step[];
  readonly unknownPlaced: number;
  readonly unknownAbsent: number;
}

interface Pool {
  readonly operations: Operation[];
  /** The index of the next operation. Those before it are in `active`, assigned, or too late. */
  next: number;
  active: Operation[];
}

/** Refusals that depend on the state, so that there must be a command in the log. */
function isRefusedByState({ outcome }: Operation): boolean {
  return outcome.kind === "refused" && Object.values(REFUSAL).some((reason) => outcome.reason.includes(reason));
}

export function placeOperations(history: History, truth: Truth): Placement {
  const pools = new Map<string, Pool>();
  for (const operation of history.operations.filter(isLogged)) {
    const pool = getOrCreate(pools, toJson(operation.request), () => ({ operations: [], next: 0, active: [] }));
    pool.operations.push(operation);
  }

  const placed = new Set<Operation>();
  const phantoms: Step[] = [];
  const expiries: Step[] = [];
  let unknownPlaced = 0;
  for (const step of truth.steps) {
    const operation = takeFrom(pools.get(toJson(step.command)), step) ?? takeFrom(openGrants(pools, step), step);
    if (operation !== undefined) {
      placed.add(operation);
      if (operation.outcome.kind === "unknown") unknownPlaced++;
    } else if (step.command.kind === "leaseRevoke") {
      expiries.push(step);
    } else if (!clearsAlarmOfRemoved(history, step)) {
      phantoms.push(step);
    }
  }

  const unplaced: Operation[] = [];
  let unknownAbsent = 0;
  for (const { operations } of pools.values()) {
    for (const operation of operations) {
      if (placed.has(operation)) continue;
      if (operation.outcome.kind === "unknown") unknownAbsent++;
      else if (operation.outcome.kind === "ok" || isRefusedByState(operation)) unplaced.push(operation);
    }
  }
  unplaced.sort((a, b) => a.invoked.seq - b.invoked.seq);
  return { unplaced, phantoms, expiries, unknownPlaced, unknownAbsent };
}

/** Members clear such an alarm by themselves. Any other alarm of a client must stay. */
function clearsAlarmOfRemoved({ members }: History, { command, index }: Step): boolean {
  if (command.kind !== "alarm" || command.action !== DEACTIVATE) return false;
  const listed = members
    .filter((step) => step.index < index)
    .map(({ list }) => list.some(({ id }) => id === command.memberID));
  return listed.includes(true) && listed.at(-1) === false;
}

/** Whether the operation goes through the log. Transactions without writes do not (TX-11). */
export function isLogged({ request }: Operation): boolean {
  if (request.kind === "txn") return !isReadTxn(request);
  return ["put", "deleteRange", "compact", "leaseGrant", "leaseRevoke", "alarm"].includes(request.kind);
}

/** Grants for which the server chose the id. */
function openGrants(pools: ReadonlyMap<string, Pool>, { command }: Step): Pool | undefined {
  return command.kind === "leaseGrant" ? pools.get(toJson({ ...command, id: 0n })) : undefined;
}

function takeFrom(pool: Pool | undefined, step: Step): Operation | undefined {
  if (pool === undefined) return undefined;
  const now = step.applied.seq;
  for (; pool.next < pool.operations.length; pool.next++) {
    const operation = pool.operations[pool.next] as Operation;
    if (operation.invoked.seq > now) break;
    pool.active.push(operation);
  }
  // Operations with a known outcome that returned before this step have been assigned.
  pool.active = pool.active.filter(({ outcome, returned }) => outcome.kind === "unknown" || seqOf(returned) > now);

  let best: Operation | undefined;
  for (const operation of pool.active) {
    if (!fits(operation, step)) continue;
    if (best === undefined || rank(operation) < rank(best)) best = operation;
  }
  if (best !== undefined) pool.active = pool.active.filter((operation) => operation !== best);
  return best;
}

function rank({ outcome, returned }: Operation): number {
  return outcome.kind === "unknown" ? Infinity : seqOf(returned);
}

function fits({ outcome }: Operation, { command, result }: Step): boolean {
  switch (outcome.kind) {
    case "unknown":
      return true;
    case "ok":
      return result.kind === "ok" && isSameResponse(command, result.response, outcome.response);
    case "refused":
      return result.kind === "refused" && result.reasons.some((reason) => outcome.reason.includes(reason));
  }
}
