import { Slabs } from "../../../proto/codec.ts";
import { must } from "../../../raft/assert.ts";
import type { HeldRevision } from "../../../storage/mvcc/mvcc.ts";
import { type EventBatch, eventFieldBytes, type Selection, SharedEvent, wants } from "./batches.ts";
import { contains, type KeyRange } from "./range-set.ts";

/** With more runs, the last one also covers the events of other watchers in between. */
const MAX_RUNS = 8;

export interface Part extends EventBatch {
  /** The sub-revision at which the next part begins. */
  readonly next: number;
}

const slabs = new Slabs();

/** The events of one large revision that equal watchers get. It keeps their places and sizes, but not the events. */
export class Excerpt implements Selection {
  readonly range: KeyRange;
  readonly next = 0;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
  readonly name: string;
  /** The watchers that have not received all of it. */
  users = 0;
  isMeasured = false;
  /** The size of the events in each response. There are several only for watchers that accept fragments. */
  responseBytes: number[] = [];
  largestEventBytes = 0;
  /** Parts that were read for another watcher, by their first sub-revision. */
  cached: Map<number, Part> | undefined;
  readonly #fragmentBytes: number;
  /** All events are in these runs of sub-revisions. */
  #runs: { readonly from: number; end: number }[] = [];

  /** The events of a response stay below `fragmentBytes`, unless there is only one. */
  constructor(name: string, { range, noPut, noDelete, prevKv }: Selection, fragmentBytes: number) {
    this.name = name;
    this.range = range;
    this.noPut = noPut;
    this.noDelete = noDelete;
    this.prevKv = prevKv;
    this.#fragmentBytes = fragmentBytes;
  }

  /** Called for each event in the range, in order. The lists are replaced, because `push` would reserve room for many. */
  measure(revision: HeldRevision, shared: SharedEvent, sub: number): void {
    if (!wants(this, shared.event)) return;
    const bytes = shared.fieldBytes(this.prevKv, revision);
    this.largestEventBytes = Math.max(this.largestEventBytes, bytes);
    const joined = (this.responseBytes.at(-1) ?? Number.POSITIVE_INFINITY) + bytes;
    if (joined < this.#fragmentBytes) this.responseBytes[this.responseBytes.length - 1] = joined;
    else this.responseBytes = this.responseBytes.concat(bytes);
    const run = this.#runs.at(-1);
    if (run !== undefined && (run.end === sub || this.#runs.length === MAX_RUNS)) run.end = sub + 1;
    else this.#runs = this.#runs.concat({ from: sub, end: sub + 1 });
  }

  /** Reads events until they have `enoughBytes`, or `onRow` returns false for the size of a row. So the part may be empty. */
  read(revision: HeldRevision, from: number, enoughBytes: number, onRow: (bytes: number) => boolean): Part {
    const events: Uint8Array[] = [];
    let bytes = 0;
    let next = from;
    let goesOn: boolean;
    const isAhead = ({ end }: { end: number }): boolean => next < end;
    do {
      next = Math.max(next, must(this.#runs.find(isAhead), "a held revision has lost events").from);
      const event = revision.event(next++);
      if (typeof event === "string") {
        goesOn = onRow(0);
        continue;
      }
      const shared = new SharedEvent(revision, event, slabs);
      if (contains(this.range, event.key) && wants(this, event)) {
        const encoded = this.prevKv ? shared.withPrevious() : shared.plain();
        events.push(encoded);
        bytes += eventFieldBytes(encoded);
      }
      goesOn = onRow(shared.readBytes);
    } while (bytes < enoughBytes && goesOn);
    return { events, bytes, next };
  }
}
