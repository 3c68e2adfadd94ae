/**
 * Finds out from the observations of clients alone what the cluster has done.
 *
 * The journal tells what each revision has changed. The replay finds the write behind each revision, executes it on the
 * simulator's model, and requires the same changes and the same response. The result is the state at every revision,
 * with which the other checkers compare reads and events.
 */

import { type Change, isReadTxn, Model } from "../../simulator/checkers/model.ts";
import { isSamePair } from "../../simulator/checkers/model-store.ts";
import { isSameResponse } from "../../simulator/checkers/same-response.ts";
import type { Step, Truth } from "../../simulator/checkers/truth.ts";
import { show } from "../../simulator/checkers/verdict.ts";
import { append } from "../../simulator/collections.ts";
import type { Command, Request, Response, Stamp, TxnOp, WatchEvent } from "../../simulator/history.ts";
import { del, put, txn } from "../../simulator/plain-requests.ts";
import { type Call, type Entry, JOURNAL, KEYS } from "../history.ts";
import { pairText } from "./verdict.ts";

/** Why the replay cannot continue. */
export interface Break {
  /** "write": one was lost, doubled or invented. "response": it differs from that of the model. */
  readonly about: "write" | "response";
  readonly message: string;
  readonly evidence: readonly (Entry | undefined)[];
}

export interface Replay {
  /** A revision counts as applied when a client first saw it or a later one. A compaction counts from its request. */
  readonly truth: Truth;
  /** By revision: the entry that first showed this revision or a later one. */
  readonly witnesses: readonly (Entry | undefined)[];
  /** By revision. Undefined for the changes that members make by themselves. */
  readonly writers: readonly (Call | undefined)[];
  readonly broken: Break | undefined;
  /** The entries that the truth can judge: all, or those that ended before a client saw the broken revision. */
  readonly entries: readonly Entry[];
}

/** The clients share one clock, so the time is also the order. */
export const stampOf = (at: number): Stamp => ({ at, seq: at });

export const isCall = (entry: Entry): entry is Call => entry.kind === "call";

export function isWrite(request: Request): request is Exclude<TxnOp, { kind: "range" }> {
  return request.kind === "put" || request.kind === "deleteRange" || (request.kind === "txn" && !isReadTxn(request));
}

export function hasChanged(response: Response): boolean {
  if (response.kind === "txn") return response.responses.some(hasChanged);
  return response.kind === "put" || (response.kind === "deleteRange" && response.deleted > 0);
}

export function revisionOf(entry: Entry): number {
  if (entry.kind === "call") return entry.outcome.kind === "ok" ? entry.outcome.response.revision : 0;
  if (entry.kind !== "watch" || entry.message.kind !== "response") return 0;
  const { revision, events } = entry.message.response;
  return Math.max(revision, events.at(-1)?.kv.modRevision ?? 0);
}

export function replay(entries: readonly Entry[]): Replay {
  const witnesses: (Entry | undefined)[] = [undefined, undefined];
  for (const entry of entries.toSorted((a, b) => a.until - b.until)) {
    while (witnesses.length <= revisionOf(entry)) witnesses.push(entry);
  }
  const run = new Run(entries, witnesses);
  let revision = 1;
  let broken = run.unchanging(1);
  while (broken === undefined && ++revision < witnesses.length)
    broken = run.advance(revision) ?? run.unchanging(revision);
  const end = broken === undefined ? Infinity : (witnesses[revision]?.until ?? 0);
  const truth: Truth = {
    steps: [],
    store: run.model.store,
    changes: run.changes,
    revisionApplied: witnesses.map((entry) => stampOf(entry?.until ?? 0)),
    revision: run.model.revision,
    compactions: compactionsOf(entries),
    leases: [],
  };
  return { truth, witnesses, writers: run.writers, broken, entries: entries.filter(({ until }) => until < end) };
}

function compactionsOf(entries: readonly Entry[]): Truth["compactions"] {
  const compactions: Truth["compactions"][number][] = [];
  for (const { request, outcome, from } of entries.filter(isCall)) {
    if (request.kind !== "compact" || outcome.kind === "refused") continue;
    const { revision } = request;
    if (revision > (compactions.at(-1)?.revision ?? 0)) compactions.push({ revision, applied: stampOf(from) });
  }
  return compactions;
}

function valuesOf(op: TxnOp): string[] {
  if (op.kind === "txn") return [...op.success, ...op.failure].flatMap(valuesOf);
  return op.kind === "put" && !op.ignoreValue ? [op.value] : [];
}

function eventsText(events: readonly (WatchEvent | Change)[]): string {
  const texts = events.map(({ kind, kv }) =>
    kind === "put" ? `put ${pairText(kv)} (version ${kv.version})` : `delete ${kv.key}`,
  );
  return texts.join(", ") || "nothing";
}

/** The events of one revision, and the first response of the journal that had them. */
interface Told {
  readonly entry: Entry;
  readonly events: WatchEvent[];
}

class Run {
  readonly model = new Model(0);
  readonly changes: (readonly Change[] | undefined)[] = [undefined, undefined];
  readonly writers: (Call | undefined)[] = [];
  readonly #witnesses: readonly (Entry | undefined)[];
  readonly #journal = new Map<number, Told>();
  /** Acknowledged writes by the revision in their response: those that changed keys, and those that did not. */
  readonly #changing = new Map<number, Call[]>();
  readonly #unchanging = new Map<number, Call[]>();
  readonly #byValue = new Map<string, Call>();
  /** Deletes of one key with an unknown outcome that no revision has used yet, the earliest first. */
  readonly #openDeletes = new Map<string, Call[]>();
  readonly #placed = new Map<Call, number>();

  constructor(entries: readonly Entry[], witnesses: readonly (Entry | undefined)[]) {
    this.#witnesses = witnesses;
    for (const entry of entries) {
      if (entry.kind === "call") this.#index(entry);
      if (entry.kind !== "watch" || entry.client !== JOURNAL || entry.message.kind !== "response") continue;
      for (const event of entry.message.response.events) {
        const told: Told = this.#journal.get(event.kv.modRevision) ?? { entry, events: [] };
        this.#journal.set(event.kv.modRevision, told);
        if (told.entry === entry) told.events.push(event);
      }
    }
  }

  #index(call: Call): void {
    const { request, outcome } = call;
    // The lease checker judges when a lease exists. The model only needs to know its keys.
    if (request.kind === "leaseGrant") this.model.execute(request);
    if (!isWrite(request)) return;
    for (const value of valuesOf(request)) this.#byValue.set(value, call);
    if (outcome.kind === "ok") {
      append(hasChanged(outcome.response) ? this.#changing : this.#unchanging, outcome.response.revision, call);
    } else if (outcome.kind === "unknown" && request.kind === "deleteRange")
      append(this.#openDeletes, request.key, call);
  }

  /** Executes the write behind the next revision. */
  advance(revision: number): Break | undefined {
    const witness = this.#witnesses[revision];
    const [acknowledged, rival] = this.#changing.get(revision) ?? [];
    const told = this.#journal.get(revision);
    const broken = (problem: string, ...more: (Entry | undefined)[]): Break => ({
      about: "write",
      message: `revision ${revision} ${problem}`,
      evidence: [acknowledged, told?.entry ?? witness, ...more],
    });
    if (rival !== undefined) return broken("was acknowledged for two writes, so one of them was lost", rival);
    if (told === undefined) return broken("was seen by a client, but the watch of all keys never got it");
    const { events } = told;
    const has = `has ${eventsText(events)}`;
    const own = acknowledged === undefined ? this.#ownCommand(events) : undefined;
    const call = own === undefined ? (acknowledged ?? this.#writerOf(events)) : undefined;
    const command = own ?? (call?.request as Command | undefined);
    if (command === undefined) return broken(`${has}, which no client has asked for`);
    if (call !== undefined) {
      const before = this.#placed.get(call);
      if (before !== undefined) return broken(`${has}: the write of revision ${before} was applied twice`, call);
      if (call.outcome.kind === "refused") return broken(`${has}, although that write was refused`, call);
      if (call.outcome.kind === "ok" && call !== acknowledged) {
        return broken(`${has}, but that write was acknowledged at revision ${revisionOf(call)}`, call);
      }
      if (witness !== undefined && witness.until < call.from) {
        return broken(`${has}, but a client saw that revision before the write was sent`, call, witness);
      }
      this.#placed.set(call, revision);
    }
    const { result, changes } = this.model.execute(command);
    const isSame = (event: WatchEvent, at: number): boolean =>
      changes[at]?.kind === event.kind && isSamePair(changes[at].kv, event.kv);
    if (changes.length !== events.length || !events.every(isSame)) {
      return broken(`${has} instead of ${eventsText(changes)}`, call);
    }
    this.changes[revision] = changes;
    this.writers[revision] = call;
    return call && wrongResponse(call, result);
  }

  /** Executes the acknowledged writes that changed nothing at this revision. */
  unchanging(revision: number): Break | undefined {
    for (const call of this.#unchanging.get(revision) ?? []) {
      const broken = wrongResponse(call, this.model.execute(call.request as Command).result);
      if (broken !== undefined) return broken;
    }
    return undefined;
  }

  /** The command behind changes that no client records: the end of a lease, a lock, or a write of the nemesis. */
  #ownCommand(events: readonly WatchEvent[]): Command | undefined {
    const [first] = events;
    if (first?.kind === "delete" && first.kv.key.startsWith(KEYS.leases)) {
      return { kind: "leaseRevoke", id: this.model.store.get(first.kv.key, this.model.revision)?.lease ?? 0n };
    }
    if (!events.every(({ kv }) => kv.key.startsWith(KEYS.locks) || kv.key.startsWith(KEYS.nemesis))) return undefined;
    const ops = events.map(({ kind, kv }) =>
      kind === "put" ? put(kv.key, kv.value, { lease: kv.lease }) : del(kv.key),
    );
    return txn([], ops);
  }

  #writerOf(events: readonly WatchEvent[]): Call | undefined {
    const { kind, kv } = events.find(({ kv }) => kv.key === KEYS.mark) ?? (events[0] as WatchEvent);
    return kind === "put" ? this.#byValue.get(kv.value) : this.#openDeletes.get(kv.key)?.shift();
  }
}

function wrongResponse(call: Call, result: Step["result"]): Break | undefined {
  const { request, outcome } = call;
  if (outcome.kind !== "ok") return undefined;
  if (result.kind === "ok" && isSameResponse(request as Command, result.response, outcome.response)) return undefined;
  const right = result.kind === "ok" ? show(result.response) : result.reasons.join(" or ");
  return { about: "response", message: `a write got ${show(outcome.response)} instead of ${right}`, evidence: [call] };
}
