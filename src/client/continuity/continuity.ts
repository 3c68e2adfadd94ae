import { decode } from "../../../proto/codec.ts";
import {
  type ResponseHeader,
  type WatchCreateRequest,
  WatchCreateRequestFilterType,
  type WatchResponse,
} from "../../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../../proto/generated/mvccpb.ts";
import { revisionOf } from "../change.ts";
import type { Connection } from "../connection.ts";
import type { Endpoint } from "../endpoint.ts";
import { OPEN, type WireRange } from "../key-range.ts";
import { HistoryChangedError } from "../request-error.ts";
import { KeySample } from "./key-sample.ts";
import { leadsInEarlierTerm, type Read, readsAt, unlessCompacted } from "./member-reads.ts";

const OTHER_CLUSTER = "the cluster was restored or replaced: it has another id";
const EARLIER_REVISION = "the cluster has gone back to an earlier revision";
const EARLIER_TERM = "the cluster was restored or replaced: it has gone back to an earlier term";
const OTHER_CONTENT =
  "the cluster was restored or replaced: revisions that the watch has passed now have other content";

/**
 * Decides whether a watch may continue on a new stream. A member accepts any start revision, so after a restore a watch would
 * skip all writes up to its old revision. The API has no name for a timeline. This class therefore remembers what the watch has
 * seen, and compares the cluster with that.
 */
export class Continuity {
  readonly #connection: Connection;
  readonly #range: WireRange;
  readonly #only: "put" | "delete" | undefined;
  /** The watch gets no changes up to this revision, which may be in the future. */
  readonly #startsAfter: number;
  readonly #signal: AbortSignal | undefined;
  #clusterId = 0n;
  /** The highest revision and term that the cluster is known to have reached. */
  #revision: number;
  #term = 0;
  /** The revision at which a member first created the watch. */
  #createdAt: number | undefined;
  #lastEvent: Uint8Array | undefined;
  #sample: KeySample | undefined;

  /** `reached` is a revision that the caller has seen in the cluster, or 0. */
  constructor(
    connection: Connection,
    request: Partial<WatchCreateRequest>,
    reached: number,
    signal: AbortSignal | undefined,
  ) {
    this.#connection = connection;
    // A watch accepts an empty key, but a read does not.
    this.#range = { key: request.key || OPEN, rangeEnd: request.rangeEnd ?? "" };
    this.#only = onlyOf(request);
    this.#startsAfter = (request.startRevision ?? 0) - 1;
    this.#revision = reached;
    this.#signal = signal;
  }

  /** The highest revision that the cluster is known to have reached. */
  get reached(): number {
    return this.#revision;
  }

  get hasSample(): boolean {
    return this.#sample !== undefined;
  }

  /** Gives `verify` more to compare. Call it before the watch is created. Rejects if the cluster is below `reached`. */
  async sampleKeys(endpoint: Endpoint): Promise<void> {
    const sample = await KeySample.read(readsAt(this.#connection, endpoint, this.#signal), this.#range, this.#only);
    if (sample.revision < this.#revision) this.#fail(EARLIER_REVISION);
    this.#revision = sample.revision;
    this.#sample = sample;
  }

  /** Must get each response before the watch uses it. */
  accept({ header, events, created, canceled, fragment }: WatchResponse): void {
    if (canceled || header === undefined) return;
    if (created) this.#createdAt ??= header.revision;
    const last = events.at(-1);
    // The event is copied, because a view would keep the whole response in memory.
    if (last !== undefined && !fragment) this.#lastEvent = Buffer.from(last);
    // etcd's gRPC proxy makes up some headers. It also keeps a stream open while the cluster behind it is replaced.
    if (header.clusterId === 0n) return;
    if (!created && this.#isOtherCluster(header)) this.#fail(OTHER_CLUSTER);
    this.#clusterId ||= header.clusterId;
    this.#revision = Math.max(this.#revision, header.revision);
    this.#term = Math.max(this.#term, header.raftTerm);
  }

  /** The check for `Connection.openChecked`. Rejects with a HistoryChangedError if the watch must not continue at the revision `next`. */
  async verify(endpoint: Endpoint, next: number): Promise<void> {
    if (this.#revision === 0) return;
    const read = readsAt(this.#connection, endpoint, this.#signal);
    const probe = { key: this.#range.key, countOnly: true };
    const { header } = await read(probe);
    const difference = await this.#findDifference(read, header, next);
    if (difference === undefined) return;
    // After a restore that has raised the revision, the member itself cancels the watch as compacted, as for any other client.
    const isCompacted =
      next <= header.revision && (await unlessCompacted(read({ ...probe, revision: next }))) === undefined;
    if (!isCompacted) this.#fail(difference);
  }

  async #findDifference(read: Read, now: ResponseHeader, next: number): Promise<string | undefined> {
    if (this.#isOtherCluster(now)) return OTHER_CLUSTER;
    if (now.revision < this.#revision) return EARLIER_REVISION;
    if (await this.#lacksLastEvent(read)) return OTHER_CONTENT;
    if (await this.#sample?.differs(read)) return OTHER_CONTENT;
    if (await this.#hasMissedChange(read, Math.min(next - 1, now.revision))) return OTHER_CONTENT;
    if (now.raftTerm >= this.#term) return undefined;
    const isConfirmed = await leadsInEarlierTerm(this.#connection, this.#term, this.#range.key, this.#signal);
    return isConfirmed ? EARLIER_TERM : undefined;
  }

  #isOtherCluster({ clusterId }: ResponseHeader): boolean {
    return this.#clusterId !== 0n && clusterId !== this.#clusterId;
  }

  async #lacksLastEvent(read: Read): Promise<boolean> {
    if (this.#lastEvent === undefined) return false;
    const { type, kv } = decode(Event, this.#lastEvent);
    const { key, modRevision, value } = decode(KeyValue, kv);
    const found = await unlessCompacted(read({ key, revision: modRevision }));
    if (found === undefined) return false;
    const [stored] = found.pairs;
    // One transaction can both put and delete a key, and a filter hides the second of these changes.
    if (this.#only === "delete" && stored?.modRevision === modRevision) return false;
    if (this.#only === "put" && stored === undefined) return false;
    if (type === EventEventType.DELETE) return stored !== undefined;
    return stored?.modRevision !== modRevision || Buffer.compare(stored.value, value) !== 0;
  }

  /** Progress notifications have moved the watch from its last event to `position`, so these revisions had no change for it. */
  async #hasMissedChange(read: Read, position: number): Promise<boolean> {
    if (this.#sample === undefined || this.#createdAt === undefined) return false;
    const lastChange = this.#lastEvent === undefined ? 0 : revisionOf(this.#lastEvent);
    const quietSince = Math.max(this.#sample.revision, this.#createdAt, this.#startsAfter, lastChange);
    return await this.#sample.hasChangeBetween(read, quietSince, position);
  }

  #fail(difference: string): never {
    this.#connection.hasSeenOtherTimeline = true;
    throw new HistoryChangedError(difference);
  }
}

function onlyOf({ filters = [] }: Partial<WatchCreateRequest>): "put" | "delete" | undefined {
  if (filters.includes(WatchCreateRequestFilterType.NOPUT)) return "delete";
  return filters.includes(WatchCreateRequestFilterType.NODELETE) ? "put" : undefined;
}
