import * as v from "valibot";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { CallKind, Connection } from "../../../client/connection.ts";
import { keyBytes, type WireRange } from "../../../client/key-range.ts";
import { RequestError } from "../../../client/request-error.ts";
import type { WatchPosition } from "../../../client/watch.ts";
import { pause } from "../../../platform/abortable.ts";
import { follow, type Step } from "../../cli/key-space/follow.ts";
import { latestRevision } from "../../cli/key-space/readable.ts";
import { bytes, integer } from "../route.ts";
import { bufferOf, type Excerpt, keyExcerpt, valueExcerpt } from "./excerpt.ts";

const CHANGE_KINDS = ["create", "put", "delete"] as const;
export type ChangeKind = (typeof CHANGE_KINDS)[number];

export const changesRequest = v.object({
  /** Bytes that the key or the value contains. */
  text: bytes,
  kind: v.optional(v.picklist(CHANGE_KINDS)),
  /** Default: now. */
  after: v.optional(v.strictObject({ revision: integer(), changes: integer() })),
  /** The most changes of one batch. */
  limit: integer(1, 1_000),
  /** Ends the stream after `limit` changes, or at the present. Then no change is left out. */
  isPage: v.boolean(),
});
export type ChangesRequest = v.InferOutput<typeof changesRequest>;

export interface Change {
  readonly kind: ChangeKind;
  readonly revision: number;
  readonly key: Excerpt;
  readonly value: Excerpt;
  /** When the command received it, in milliseconds since 1970. Changes of the history have no time. */
  readonly time: number | undefined;
}

type ClusterEvent =
  | { readonly kind: "moved"; readonly from: string; readonly to: string; readonly hadNoLeader: boolean }
  | { readonly kind: "elected"; readonly leader: string | undefined }
  | { readonly kind: "compacted"; readonly from: number }
  /** The cluster is at a lower revision than the page, as after a restore. */
  | { readonly kind: "rewound"; readonly from: number };

export type Notice = ClusterEvent & { readonly time: number; readonly revision: number };

/** What has happened since the batch before. */
export interface Batch {
  /** The newest changes that match, the oldest of them first. */
  readonly changes: readonly Change[];
  /** All changes that match, including those that were left out. */
  readonly count: number;
  readonly notices: readonly Notice[];
  /** A stream after this position begins with the first change that no batch has counted. */
  readonly position: WatchPosition;
  /** The revision of the cluster when the stream began. */
  readonly openedAt: number;
  /** The name of the member that sends the changes. Undefined while none does. */
  readonly member: string | undefined;
}

const BATCH_MS = 250;
const MAX_NOTICES = 20;
/** Changes wait while the name of a member is looked up. */
const NAME_TIMEOUT_MS = 3_000;

/** Reads the watch at full speed, however slowly the caller takes the batches. So only the newest changes are kept. */
export async function* batches(
  connection: Connection,
  range: WireRange,
  request: ChangesRequest,
  signal: AbortSignal,
): AsyncGenerator<Batch, void, undefined> {
  const ended = new AbortController();
  const stop = AbortSignal.any([signal, ended.signal]);
  const feed = new Feed(connection, request, await latestRevision(connection, [range], { signal }), stop);
  let isReading = true;
  const reading = feed.read(follow(connection, range, feed.position, stop));
  const settle = (): void => {
    isReading = false;
  };
  reading.then(settle, settle);
  try {
    for (let isLast = false; !isLast; ) {
      isLast = !isReading;
      const batch = feed.take();
      if (batch !== undefined) yield batch;
      if (isReading) await pause(BATCH_MS, signal);
    }
    await reading;
  } finally {
    ended.abort();
  }
}

/** Collects the next batch. */
class Feed {
  position: WatchPosition;
  readonly #connection: Connection;
  readonly #request: ChangesRequest;
  readonly #text: Buffer;
  readonly #openedAt: number;
  readonly #signal: AbortSignal;
  #changes: Change[] = [];
  #notices: Notice[] = [];
  #count = 0;
  #total = 0;
  #hasNews = false;
  #member: string | undefined;
  #lost: { readonly from: string; readonly hadNoLeader: boolean } | undefined;
  #term = 0;

  constructor(connection: Connection, request: ChangesRequest, openedAt: number, signal: AbortSignal) {
    this.#connection = connection;
    this.#request = request;
    this.#text = keyBytes(request.text);
    this.#openedAt = openedAt;
    this.#signal = signal;
    const { after } = request;
    const isAhead = after !== undefined && after.revision > openedAt;
    this.position = after === undefined || isAhead ? { revision: openedAt, changes: 0 } : after;
    if (isAhead) this.#notify({ kind: "rewound", from: after.revision });
  }

  async read(steps: AsyncIterable<Step>): Promise<void> {
    const { limit, isPage } = this.#request;
    for await (const step of steps) {
      this.position = step.position;
      if (step.kind === "change") this.#add(step);
      else await this.#note(step);
      this.#hasNews = true;
      if (isPage && (this.#total === limit || this.position.revision >= this.#openedAt)) return;
    }
  }

  /** Returns undefined if nothing has happened. */
  take(): Batch | undefined {
    if (!this.#hasNews) return undefined;
    const batch = {
      changes: this.#changes.slice(-this.#request.limit),
      count: this.#count,
      notices: this.#notices,
      position: this.position,
      openedAt: this.#openedAt,
      member: this.#member,
    };
    this.#changes = [];
    this.#notices = [];
    this.#count = 0;
    this.#hasNews = false;
    return batch;
  }

  #add({ isDelete, pair }: Step & { kind: "change" }): void {
    const { text, limit, kind: wanted } = this.#request;
    const { key, value, version, modRevision: revision } = pair;
    const kind = isDelete ? "delete" : version === 1 ? "create" : "put";
    if (wanted !== undefined && kind !== wanted) return;
    if (!key.includes(text) && !bufferOf(value).includes(this.#text)) return;
    if (this.#changes.length === 2 * limit) this.#changes.splice(0, limit);
    const time = revision > this.#openedAt ? Date.now() : undefined;
    this.#changes.push({ kind, revision, key: keyExcerpt(key), value: valueExcerpt(value), time });
    this.#count++;
    this.#total++;
  }

  async #note(step: Exclude<Step, { kind: "change" }>): Promise<void> {
    if (step.kind === "compacted") this.#notify({ kind: "compacted", from: step.from });
    if (step.kind === "broken" && this.#member !== undefined) {
      this.#lost = { from: this.#member, hadNoLeader: step.error.reason === "noLeader" };
      this.#member = undefined;
    }
    if (step.kind === "connected") {
      this.#member = (await this.#nameOf(step.memberId)) ?? step.address;
      if (this.#lost !== undefined) this.#notify({ kind: "moved", ...this.#lost, to: this.#member });
      this.#lost = undefined;
    }
    if (step.kind === "response" && step.term > this.#term) await this.#noteTerm(step.term);
  }

  /**
   * A term begins before it has a leader, and the member that is asked may still name the old leader. In both cases, the notice
   * waits for the next response of the watch.
   */
  async #noteTerm(term: number): Promise<void> {
    if (this.#term > 0) {
      const status = await this.#ask((options) => this.#connection.call(rpcs.MaintenanceStatus, {}, options));
      if (status !== undefined && (status.leader === 0n || status.raftTerm < term)) return;
      this.#notify({ kind: "elected", leader: status && (await this.#nameOf(status.leader)) });
    }
    this.#term = term;
  }

  #notify(notice: ClusterEvent): void {
    const full = { ...notice, time: Date.now(), revision: this.position.revision };
    this.#notices = [...this.#notices, full].slice(-MAX_NOTICES);
  }

  async #nameOf(id: bigint): Promise<string | undefined> {
    const list = await this.#ask((options) => this.#connection.call(rpcs.ClusterMemberList, {}, options));
    return list?.members.find(({ ID }) => ID === id)?.name;
  }

  /** Returns undefined if the cluster does not answer in time, or not to this user. The changes matter more. */
  async #ask<Response>(call: (options: CallKind) => Promise<Response>): Promise<Response | undefined> {
    try {
      return await call({ signal: this.#signal, timeoutMs: NAME_TIMEOUT_MS, isRepeatable: true, needsNoLeader: true });
    } catch (error) {
      if (error instanceof RequestError) return undefined;
      throw error;
    }
  }
}
