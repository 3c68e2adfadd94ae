import type { WireRange } from "../../../client/key-range.ts";
import { settledWithin } from "../../../platform/abortable.ts";
import { isSameRange, prefixRange, readableRanges } from "../../cli/key-space/readable.ts";
import type { OpenCluster } from "../open-cluster.ts";
import { bytes, integer, route, stream } from "../route.ts";
import { batches, changesRequest } from "./changes.ts";
import { Holders, type Listing } from "./holders.ts";
import { LeasedKeys } from "./leased-keys.ts";

export interface Held<Row> {
  /** Undefined while the keys are read. */
  readonly listing: Listing<Row> | undefined;
  readonly scanned: number | undefined;
  readonly seesAll: boolean;
  readonly isComplete: boolean;
}

const MAX_PARTS = 100;
/** A request waits this long for the keys to load, and then reports the progress. */
const LOADING_MS = 500;
/** The reading and the watch end when no page has asked for this long. */
const IDLE_MS = 20_000;

const listRequest = { text: bytes, offset: integer() };

export const liveRoutes = {
  /** For a user who may read only parts of the prefix, `part` is the number of the part. */
  changes: stream(
    { prefix: bytes, part: integer(), ...changesRequest.entries },
    async function* (cluster, request, signal) {
      const ranges = await readableRanges(cluster, request.prefix, signal);
      const range = (ranges[request.part] ?? ranges[0]) as WireRange;
      const parts = isSameRange(range, prefixRange(request.prefix)) ? [] : ranges.slice(0, MAX_PARTS);
      for await (const batch of batches(cluster.connection, range, request, signal)) yield { ...batch, parts };
    },
  ),

  locks: route(listRequest, (cluster, request, signal) =>
    cluster.kept(Leases).held(signal, (holders) => holders.lines(request)),
  ),

  leases: route(listRequest, (cluster, request, signal) =>
    cluster.kept(Leases).held(signal, (holders) => holders.leases(request)),
  ),
};

/** Keeps the leased keys of a cluster while pages ask for them. */
class Leases {
  readonly #cluster: OpenCluster;
  #leased: LeasedKeys | undefined;
  readonly #idle = setTimeout(() => this.#forget(), IDLE_MS).unref();

  constructor(cluster: OpenCluster) {
    this.#cluster = cluster;
  }

  async held<Row>(signal: AbortSignal, list: (holders: Holders) => Promise<Listing<Row>>): Promise<Held<Row>> {
    const { connection } = this.#cluster;
    if (this.#leased === undefined) {
      const ranges = await readableRanges(this.#cluster, "", signal);
      this.#leased ??= new LeasedKeys(connection, ranges);
    }
    const leased = this.#leased;
    this.#idle.refresh();
    await settledWithin(LOADING_MS, leased.loaded);
    if (leased.failure !== undefined) {
      // The next request reads the keys again.
      if (this.#leased === leased) this.#forget();
      throw leased.failure.error;
    }
    const { scanned, seesAll, isComplete } = leased;
    const listing = scanned === undefined ? await list(new Holders(connection, leased, signal)) : undefined;
    return { listing, scanned, seesAll, isComplete };
  }

  #forget(): void {
    this.#leased?.close();
    this.#leased = undefined;
  }
}
