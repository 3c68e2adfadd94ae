import type { History, Stamp, WatchEvent, WatchRequest, WatchResponse, WatchStream } from "../history.ts";
import type { Change } from "./model.ts";
import { inRange, isSamePair } from "./model-store.ts";
import { compactRevisionAt, revisionAt, type Truth } from "./truth.ts";
import { Findings, show, type Verdict } from "./verdict.ts";

interface Watch {
  readonly id: bigint;
  readonly request: WatchRequest;
  readonly createdAt: number;
  /** All relevant events before this revision were received. */
  next: number;
  /** The revision of its last event, or the one before its start. */
  lastEvent: number;
  /** "overtaken" means that the watch was canceled because of a compaction. The client may still cancel it. */
  state: "live" | "overtaken" | "canceled";
  cancelAsked: boolean;
  /** The events so far of a response in fragments. */
  fragments: WatchEvent[];
}

/** See W-7. */
const MAX_REVISIONS_PER_RESPONSE = 1000;

/** An id that no watch has (W-4, W-11). */
const NO_WATCH = -1n;

/**
 * Checks the guarantees of watches (W-1 to W-14), for each stream. From its start on, a watch receives every event of
 * its range that its filters accept: once, in order, with complete revisions and correct contents. There are no events
 * after a cancelation. Progress is reported only for events that were sent. A watch is canceled by a compaction only if
 * that has removed its next events. A resumed watch is a new watch with a start revision. Since both are complete, no
 * event is missing or duplicated between them.
 */
export function checkWatches(history: Pick<History, "facts" | "streams" | "phases">, truth: Truth): Verdict {
  const findings = new Findings("watch", [
    "watches",
    "events",
    "events with prev_kv",
    "catch-up watches",
    "progress",
    "overtaken by compaction",
    "fragments",
    "complete at the end",
    "progress told at the end",
  ]);
  const { settled } = history.phases;
  for (const stream of history.streams) {
    new StreamCheck(stream, truth, findings).run(settled && endOf(history, truth, settled));
  }
  return findings;
}

/**
 * The events that every watch must have received that is still open at the end, unless it was created shortly before.
 */
interface End {
  readonly revision: number;
  /** A watch must have been created before this time. */
  readonly createdBefore: number;
  readonly patienceMs: number;
}

function endOf({ facts }: Pick<History, "facts">, truth: Truth, settled: Stamp): End {
  const patienceMs = 2 * facts.electionMs;
  const createdBefore = settled.at - patienceMs;
  let { revision } = truth;
  while (revision > 1 && (truth.revisionApplied[revision]?.at ?? 0) > createdBefore) revision--;
  return { revision, createdBefore, patienceMs };
}

class StreamCheck {
  readonly #stream: WatchStream;
  readonly #truth: Truth;
  readonly #findings: Findings;
  readonly #watches = new Map<bigint, Watch>();
  /** Create requests without a response. Responses arrive in the order of the requests (W-1). */
  readonly #creates: WatchRequest[] = [];
  #progressAsked = 0;
  #progressAnswered = 0;
  #lastAsked: Stamp | undefined;
  /** There was no response since the last progress request. */
  #isProgressOwed = false;
  /** The time of the record that is being checked. */
  #stamp: Stamp;

  constructor(stream: WatchStream, truth: Truth, findings: Findings) {
    this.#stream = stream;
    this.#truth = truth;
    this.#findings = findings;
    this.#stamp = stream.opened;
  }

  run(end: End | undefined): void {
    for (const record of this.#stream.records) {
      this.#stamp = record;
      switch (record.kind) {
        case "create":
          this.#creates.push(record.request);
          break;
        case "cancel": {
          const watch = this.#watches.get(record.watchId);
          if (watch !== undefined) watch.cancelAsked = true;
          break;
        }
        case "progressRequest":
          this.#progressAsked++;
          this.#lastAsked = record;
          this.#isProgressOwed = true;
          break;
        case "response":
          this.#response(record.response);
          break;
        case "end":
          return;
      }
    }
    if (end !== undefined) this.#atEnd(end);
  }

  #report(message: string): void {
    const { id, client, member } = this.#stream;
    this.#findings.report(`stream ${id} of client ${client} at member ${member}: ${message}`, this.#stamp.at);
  }

  #response(response: WatchResponse): void {
    const known = revisionAt(this.#truth, this.#stamp.seq);
    if (response.revision > known) {
      this.#report(`a response names revision ${response.revision}, when ${known} was the highest`);
    }
    if (response.created) this.#created(response);
    else if (response.canceled) this.#canceled(response);
    else if (response.watchId === NO_WATCH) this.#progressReply(response);
    else if (response.events.length > 0) this.#events(response);
    else this.#progressNotice(response);
  }

  #created(response: WatchResponse): void {
    const request = this.#creates.shift();
    const { watchId } = response;
    if (request === undefined) {
      this.#report(`watch ${watchId} was created, and nobody asked`);
      return;
    }
    const refusal = this.#refusal(request);
    if (response.canceled) {
      if (refusal === undefined) this.#report(`${show(request)} was refused: ${response.cancelReason}`);
      return;
    }
    const held = this.#watches.get(watchId);
    if (refusal !== undefined && refusal !== "its id may be free") {
      this.#report(`${show(request)} was created, and ${refusal}`);
    }
    if (watchId === NO_WATCH || held?.state === "live" || (request.watchId !== 0n && request.watchId !== watchId)) {
      this.#report(`${show(request)} was created as ${watchId}`);
    }
    this.#findings.count("watches");
    if (request.startRevision > 0 && request.startRevision <= response.revision) {
      this.#findings.count("catch-up watches");
    }
    const next = request.startRevision > 0 ? request.startRevision : response.revision + 1;
    this.#watches.set(watchId, {
      id: watchId,
      request,
      next,
      lastEvent: next - 1,
      state: "live",
      cancelAsked: false,
      createdAt: this.#stamp.at,
      fragments: [],
    });
  }

  /** Returns the reason for which the create request must be refused (W-4). */
  #refusal({ watchId, key, rangeEnd, startRevision }: WatchRequest): string | undefined {
    if (startRevision < 0) return "its start is negative";
    if (rangeEnd !== "" && rangeEnd !== "\0" && key >= rangeEnd) return "its range is empty";
    if (watchId === 0n) return undefined;
    const watch = this.#watches.get(watchId);
    if (watch === undefined || watch.state === "canceled") return undefined;
    // If a cancelation is in progress, or a compaction has ended the watch, the id may be free or not, depending on the
    // order.
    return watch.cancelAsked || watch.state === "overtaken" ? "its id may be free" : "its id is taken";
  }

  #canceled(response: WatchResponse): void {
    const watch = this.#watches.get(response.watchId);
    if (watch === undefined || watch.state === "canceled") {
      this.#report(`${show(response)} cancels no watch`);
      return;
    }
    if (watch.fragments.length > 0) this.#report(`watch ${watch.id} ends within fragments`);
    const { compactRevision } = response;
    if (compactRevision === 0) {
      if (!watch.cancelAsked) this.#report(`watch ${watch.id} was cancelled, and nobody asked: ${show(response)}`);
      watch.state = "canceled";
      return;
    }
    this.#findings.count("overtaken by compaction");
    const known = compactRevisionAt(this.#truth, this.#stamp.seq);
    if (compactRevision > known) {
      this.#report(`watch ${watch.id} was cancelled for compact revision ${compactRevision}, ${known} is the highest`);
    }
    if (watch.next >= compactRevision) {
      this.#report(
        `watch ${watch.id} was cancelled for compact revision ${compactRevision}, and needs none below ${watch.next}`,
      );
    }
    watch.state = "overtaken";
  }

  #liveWatch(response: WatchResponse): Watch | undefined {
    const watch = this.#watches.get(response.watchId);
    if (watch?.state === "live") return watch;
    this.#report(`a response of watch ${response.watchId}, which is ${watch?.state ?? "unknown"}: ${show(response)}`);
    return undefined;
  }

  #progressReply(response: WatchResponse): void {
    this.#progressAnswered++;
    this.#isProgressOwed = false;
    if (this.#progressAnswered > this.#progressAsked) this.#report("a progress reply that nobody asked for");
    if (response.events.length > 0) this.#report("a progress reply with events");
    for (const watch of this.#watches.values()) {
      if (watch.state !== "live") continue;
      if (response.revision < watch.request.startRevision) {
        this.#report(`progress ${response.revision}, and watch ${watch.id} starts at ${watch.request.startRevision}`);
      }
      this.#progress(watch, response.revision);
    }
  }

  #progressNotice(response: WatchResponse): void {
    const watch = this.#liveWatch(response);
    if (watch === undefined) return;
    // W-19: a watch that would resume at a compacted revision gets a notice unasked.
    const isWanted = watch.request.progressNotify || watch.lastEvent < compactRevisionAt(this.#truth, this.#stamp.seq);
    if (!isWanted) this.#report(`a notice of progress that watch ${watch.id} does not want`);
    this.#progress(watch, response.revision);
  }

  /** All events up to `revision` were received (W-11). */
  #progress(watch: Watch, revision: number): void {
    this.#findings.count("progress");
    if (watch.fragments.length > 0) this.#report(`progress within the fragments of watch ${watch.id}`);
    const missing = this.#firstMissing(watch, revision);
    if (missing !== undefined) {
      this.#report(`progress ${revision}, and watch ${watch.id} never got ${show(missing)}`);
    }
    watch.next = Math.max(watch.next, revision + 1);
  }

  #firstMissing(watch: Watch, through: number): Change | undefined {
    for (let revision = watch.next; revision <= through; revision++) {
      for (const change of this.#truth.changes[revision] ?? []) {
        if (concerns(watch.request, change) && !this.#mayBeGone(change)) return change;
      }
    }
    return undefined;
  }

  /**
   * C-2: a compaction keeps only the visible pairs of its own revision, and tombstones. If one transaction (with two
   * nested ones) puts and then deletes a key, a watch that reads history no longer gets the put.
   */
  #mayBeGone(change: Change): boolean {
    const { key, modRevision } = change.kv;
    if (change.kind === "delete" || compactRevisionAt(this.#truth, this.#stamp.seq) < modRevision) return false;
    const last = this.#truth.changes[modRevision]?.findLast(({ kv }) => kv.key === key);
    return last !== undefined && last !== change;
  }

  #events(response: WatchResponse): void {
    const watch = this.#liveWatch(response);
    if (watch === undefined) return;
    if (response.fragment) {
      this.#findings.count("fragments");
      if (!watch.request.fragment) this.#report(`watch ${watch.id} gets a fragment, unasked`);
      watch.fragments.push(...response.events);
      return;
    }
    const events = watch.fragments.length === 0 ? response.events : [...watch.fragments, ...response.events];
    watch.fragments = [];
    this.#compare(watch, events, response);
  }

  /**
   * Checks that the events are all relevant ones, from `next` to the revision of the last event. There is one
   * exception: if a key changed twice in a revision, a compaction to exactly that revision keeps only the second change
   * (C-2).
   */
  #compare(watch: Watch, events: readonly WatchEvent[], response: WatchResponse): void {
    const last = (events.at(-1) as WatchEvent).kv.modRevision;
    watch.lastEvent = last;
    if (response.revision < last) {
      this.#report(`watch ${watch.id}: header revision ${response.revision} with an event of revision ${last}`);
    }
    let at = 0;
    let revisions = 0;
    for (let revision = watch.next; revision <= last; revision++) {
      const before = at;
      for (const change of this.#truth.changes[revision] ?? []) {
        if (!concerns(watch.request, change)) continue;
        const event = events[at];
        const problem = event === undefined ? "is missing" : this.#difference(watch, change, event);
        if (problem !== undefined) {
          if (this.#mayBeGone(change)) continue;
          this.#report(`watch ${watch.id}: ${show(change)} ${problem}; event ${at} is ${show(event)}`);
          watch.next = last + 1;
          return;
        }
        at++;
      }
      if (at > before) revisions++;
    }
    this.#findings.count("events", at);
    if (at < events.length) {
      this.#report(`watch ${watch.id}, which waits for revision ${watch.next}, gets ${show(events[at])}`);
    }
    if (revisions > MAX_REVISIONS_PER_RESPONSE) {
      this.#report(`watch ${watch.id} gets ${revisions} revisions in one response`);
    }
    watch.next = Math.max(watch.next, last + 1);
  }

  #difference(watch: Watch, change: Change, event: WatchEvent): string | undefined {
    if (change.kind !== event.kind || !isSamePair(change.kv, event.kv)) return "is wrong or missing";
    // The pair at the revision before (W-8) is missing if there was none, or if a compaction may have removed it.
    const { prevKv } = event;
    if (!watch.request.prevKv) return prevKv === undefined ? undefined : "has a prev_kv that nobody wants";
    this.#findings.count("events with prev_kv");
    const { before } = change;
    if (before !== undefined && prevKv !== undefined) {
      return isSamePair(before, prevKv) ? undefined : "has another prev_kv";
    }
    if (before === undefined) return prevKv === undefined ? undefined : "has a prev_kv, and there was nothing before";
    return compactRevisionAt(this.#truth, this.#stamp.seq) >= change.kv.modRevision
      ? undefined
      : "has lost its prev_kv";
  }

  #atEnd(end: End): void {
    const { revision, createdBefore } = end;
    for (const watch of this.#watches.values()) {
      if (watch.state !== "live" || watch.cancelAsked || watch.createdAt > createdBefore) continue;
      const missing = this.#firstMissing(watch, revision);
      if (missing !== undefined) this.#report(`watch ${watch.id} never got ${show(missing)}`);
      this.#findings.count("complete at the end");
    }
    this.#progressAtEnd(end);
  }

  /**
   * W-11: when all watches of a stream have had the time to receive everything, a progress request must get a response,
   * regardless of watches that have ended.
   */
  #progressAtEnd({ revision, patienceMs }: End): void {
    const asked = this.#lastAsked;
    if (asked === undefined || this.#creates.length > 0) return;
    const watches = [...this.#watches.values()].filter(({ state }) => state === "live");
    const isCurrent = ({ createdAt, cancelAsked, request }: Watch): boolean =>
      createdAt + patienceMs <= asked.at && !cancelAsked && request.startRevision <= revision;
    if (watches.length === 0 || !watches.every(isCurrent)) return;
    this.#findings.count("progress told at the end");
    if (this.#isProgressOwed) this.#report("its last request for progress was never answered");
  }
}

function concerns({ key, rangeEnd, noPut, noDelete }: WatchRequest, { kind, kv }: Change): boolean {
  if (kind === "put" ? noPut : noDelete) return false;
  // The empty key is the lowest one (W-2).
  return inRange(kv.key, key === "" ? "\0" : key, rangeEnd);
}
