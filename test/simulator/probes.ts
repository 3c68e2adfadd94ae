/** Observes a member from outside: its log, its state machine and its messages. */

import type { Entry, Message } from "../../raft/types.ts";
import type { Applied, StateMachine } from "../../src/server/state/machine.ts";
import { type RoleFlags, roleOf } from "../../storage/member-role.ts";
import type { KeyEvent } from "../../storage/mvcc/mvcc.ts";
import { memberJson } from "../../storage/stored-json.ts";
import type { Wal, WalBatch } from "../../storage/wal/wal.ts";
import { minTtlSeconds } from "./checkers/model.ts";
import type { Command, History } from "./history.ts";
import type { Roster } from "./roster.ts";
import { hostOf } from "./sim-network.ts";
import { hashBytes, hashText } from "./trace.ts";
import { commandOf, logEntryOf, PERMISSION_REFUSALS } from "./wire.ts";

export interface Observer {
  readonly history: History;
  readonly member: number;
  readonly life: number;
  readonly roster: Roster;
}

/** Recording the whole state takes time in proportion to the number of keys. */
const LOOK_EVERY = 64;

/** Calls `onDurable` with every batch that is on disk. */
export function observeWal(wal: Wal, observer: Observer, onDurable: (batch: WalBatch) => void): void {
  const { history, member, life, roster } = observer;
  const append = wal.append.bind(wal);
  wal.append = (batch) => {
    const { hardState, snapshot } = batch;
    if (snapshot !== undefined) history.probe({ member, life, kind: "installing", ...snapshot });
    const entries = batch.entries.map(logEntryOf);
    for (const { index, isChange } of entries)
      if (isChange === true) roster.lastChange = Math.max(roster.lastChange, index);
    const written = hardState && { ...hardState, vote: roster.numberOf(hardState.vote) };
    history.probe({ member, life, kind: "persist", hardState: written, entries });
    return append(batch).then(() => {
      if (snapshot !== undefined) history.probe({ member, life, kind: "installed", ...snapshot });
      if (entries.length > 0) history.probe({ member, life, kind: "synced", entries });
      onDurable(batch);
    });
  };
}

export function observeMachine(machine: StateMachine, observer: Observer): void {
  const { history, member, life, roster } = observer;
  const apply = machine.apply.bind(machine);
  let earlierEvents: KeyEvent[] = [];
  const observed = (entry: Entry, wanted: (id: bigint) => boolean, sliceWork = Number.POSITIVE_INFINITY) => {
    const mark = logEntryOf(entry);
    if (!machine.isInEntry) history.probe({ member, life, kind: "committed", entry: mark });
    roster.appliedIndex = Math.max(roster.appliedIndex, entry.index);
    const before = machine.appliedIndex;
    const members = machine.cluster.members();
    const applied = apply(entry, wanted, sliceWork);
    if (applied.result === undefined) {
      earlierEvents = earlierEvents.concat(applied.events);
      return applied;
    }
    const events = earlierEvents.splice(0).concat(applied.events);
    if (entry.index <= before) return applied;
    const { index, revision, result } = applied;
    const refusal = result.kind === "error" ? result.error.message : "";
    if (entry.type === 0) history.probe({ member, life, kind: "decided", index, data: entry.data, refusal });
    const command = PERMISSION_REFUSALS.has(refusal) ? undefined : withValidTtl(commandOf(entry), history);
    history.probe({ member, life, kind: "applied", entry: mark, command, revision });
    history.probe({
      member,
      life,
      kind: "state",
      appliedIndex: index,
      what: "effect",
      hash: effectHash({ ...applied, events }),
    });
    if (machine.cluster.members() !== members) tellMembers(machine, observer);
    if (index % LOOK_EVERY === 0) lookAt(machine, observer);
    return applied;
  };
  machine.apply = observed as StateMachine["apply"];
}

/**
 * Records the member list after a change or a restart. The entries of term 1 add the first members, and are only there
 * as a whole.
 */
export function tellMembers({ cluster, appliedIndex, appliedTerm }: StateMachine, observer: Observer): void {
  const { history, member, life, roster } = observer;
  const records = membersOf(cluster);
  const numbers = (isLearner: boolean): number[] =>
    records.filter((record) => (record.role !== "voter") === isLearner).map(({ id }) => roster.numberOf(id));
  for (const { id, peerURLs } of records) roster.learn(id, hostOf(peerURLs[0] as string));
  const configuration = { index: appliedIndex, voters: numbers(false), learners: numbers(true) };
  history.probe({ member, life, kind: "members", ...configuration, term: appliedTerm, list: records });
  if (appliedTerm > 1) roster.tell(member, { ...configuration, records });
}

/** Records hashes of the whole current state. */
export function lookAt(machine: StateMachine, { history, member, life }: Observer): void {
  const { appliedIndex } = machine;
  history.probe({ member, life, kind: "state", appliedIndex, what: "keys", hash: keysHash(machine) });
  history.probe({ member, life, kind: "state", appliedIndex, what: "leases", hash: leasesHash(machine, history) });
  history.probe({ member, life, kind: "state", appliedIndex, what: "members", hash: membersHash(machine) });
}

export function observeMessage(message: Message, { history, member, life, roster }: Observer): void {
  const { term } = message;
  if (message.type === "MsgAppResp" && !message.reject) {
    const to = roster.numberOf(message.to);
    history.probe({ member, life, kind: "acknowledged", term, index: message.index, to });
  } else if (message.type === "MsgVoteResp" && !message.reject) {
    history.probe({ member, life, kind: "voted", term, vote: roster.numberOf(message.to) });
  } else if (message.type === "MsgVote") {
    history.probe({ member, life, kind: "voted", term, vote: member });
  }
}

/**
 * The effect of an entry, which must be the same on all members. Does not include the response, which is only created
 * for a waiting caller.
 */
function effectHash({ result, revision, events, leases, leaderEntry, confChange }: Applied): number {
  const outcome = result.kind === "error" ? result.error.message : "";
  const change = confChange === undefined ? "" : `${confChange.kind}${"node" in confChange ? confChange.node : ""}`;
  const facts = leases.map((fact) => `${fact.kind}${fact.id}`).join();
  let hash = hashText(`${outcome}/${revision}/${facts}/${leaderEntry}/${change}`);
  for (const event of events) hash = Math.imul(hash ^ hashBytes(event.kv), 0x01000193) ^ hashText(event.key);
  return hash;
}

function keysHash({ mvcc }: StateMachine): number {
  let hash = mvcc.currentRevision ^ (mvcc.compactRevision << 16);
  mvcc.visit("\0", "\0", mvcc.currentRevision, (version) => {
    hash = Math.imul(hash ^ hashBytes(mvcc.value(version)), 0x01000193);
    return true;
  });
  return hash;
}

/** The released version raises a short time-to-live when it applies the grant, this one before it proposes the grant. */
function withValidTtl(command: Command | undefined, { facts }: Pick<History, "facts">): Command | undefined {
  if (command?.kind !== "leaseGrant") return command;
  return { ...command, ttlSeconds: Math.max(command.ttlSeconds, minTtlSeconds(facts)) };
}

/** This version keeps a short time-to-live of the released one as it is, and raises it when it uses it. */
function leasesHash({ leases }: StateMachine, { facts }: Pick<History, "facts">): number {
  const shortest = minTtlSeconds(facts);
  const rows = leases.ids().map((id) => {
    const lease = leases.get(id);
    return `${id}:${lease && Math.max(lease.ttlSeconds, shortest)}:${lease?.remainingSeconds}:${[...(lease?.keys ?? [])].sort().join()}`;
  });
  return hashText(rows.join(";"));
}

/** The records of released versions have flags instead of a role. */
export function membersOf(cluster: StateMachine["cluster"]) {
  return cluster
    .members()
    .map((record) => ("isLearner" in record ? { ...record, role: roleOf(record as RoleFlags) } : record));
}

function membersHash({ cluster }: StateMachine): number {
  return hashText(`${cluster.version}${membersOf(cluster).map(memberJson).join()}`);
}
