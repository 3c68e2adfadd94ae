import { decode } from "../../../../proto/codec.ts";
import type { RangeRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { KeyVersion } from "../../../../storage/mvcc/mvcc.ts";
import type { Job } from "../../../platform/scheduling/job.ts";
import { upToLimit, valueOrder } from "../../state/range.ts";
import { sortInSlices } from "../../state/slices.ts";
import type { ReadShare } from "./read-budget.ts";

interface Valued {
  readonly version: KeyVersion;
  readonly value: Uint8Array;
  readonly rowBytes: number;
}

/** Sorts the versions of a range by their values. With a limit, it only holds the rows that can still be among the first. */
export class ValueSorter {
  readonly #request: RangeRequest;
  readonly #order: ReturnType<typeof valueOrder>;
  readonly #job: Job;
  readonly #share: ReadShare;
  #pairs: Valued[] = [];
  /** The last pair within the limit, once a pair has been dropped. A later key with the same value comes after it. */
  #last: Valued | undefined;

  constructor(request: RangeRequest, job: Job, share: ReadShare) {
    this.#request = request;
    this.#order = valueOrder(request);
    this.#job = job;
    this.#share = share;
  }

  /** The versions must come in the order of their keys. The sorter releases the bytes of their rows. */
  async add(versions: readonly KeyVersion[], rows: readonly Uint8Array[]): Promise<void> {
    const { limit } = this.#request;
    let droppedBytes = 0;
    for (const [at, row] of rows.entries()) {
      const pair = { version: versions[at] as KeyVersion, value: decode(KeyValue, row).value, rowBytes: row.length };
      if (this.#last !== undefined && this.#order(pair, this.#last) >= 0) droppedBytes += row.length;
      // Rows share their buffers. Without a copy, a value would keep dropped rows in memory, which are no longer counted.
      else this.#pairs.push(limit > 0 ? { ...pair, value: new Uint8Array(pair.value) } : pair);
    }
    this.#share.release(droppedBytes);
    if (limit > 0 && this.#pairs.length > 2 * limit) await this.#sort();
  }

  async finish(): Promise<{ readonly versions: readonly KeyVersion[]; readonly more: boolean }> {
    await this.#sort();
    this.#release(this.#pairs);
    return { versions: this.#pairs.map(({ version }) => version), more: this.#last !== undefined };
  }

  async #sort(): Promise<void> {
    const sorted = await this.#job.run((meter) => sortInSlices(this.#pairs, this.#order, meter));
    const { kept, more } = upToLimit(this.#request, sorted);
    this.#pairs = kept;
    if (more) this.#last = kept.at(-1);
    this.#release(sorted.slice(kept.length));
  }

  #release(pairs: readonly Valued[]): void {
    this.#share.release(pairs.reduce((sum, { rowBytes }) => sum + rowBytes, 0));
  }
}
