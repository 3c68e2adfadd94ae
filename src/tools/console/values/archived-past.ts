import type { Past } from "../../cli/key-space/past.ts";
import type { OpenCluster } from "../open-cluster.ts";
import { forPage } from "../page-words.ts";
import { Refusal } from "../route.ts";

/** The preview and the undo use the same replay. It is removed when it was not used for this time. */
const KEPT_MS = 10 * 60_000;

interface Opened {
  readonly id: string;
  readonly past: Promise<Past>;
  readonly canceled: AbortController;
  users: number;
}

/** The keys at one point in time, from the archive of --archive. */
export class ArchivedPast {
  readonly #cluster: OpenCluster;
  #opened: Opened | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(cluster: OpenCluster) {
    this.#cluster = cluster;
    cluster.closed.addEventListener("abort", () => this.#replace(undefined));
  }

  /** Calls with the same `id` get the same keys, even if the time is "10m ago". Only a preview may begin a replay. */
  async *use<T>(id: string, time: string | undefined, work: (past: Past) => AsyncIterable<T>): AsyncGenerator<T> {
    const { openPast } = this.#cluster;
    if (openPast === undefined) throw new Refusal("Start the console with --archive URL to reach beyond the history.");
    if (this.#opened?.id !== id) {
      if (time === undefined) throw new Refusal("The preview has expired. Open the undo again.");
      const canceled = new AbortController();
      this.#replace({ id, canceled, users: 0, past: openPast(time, canceled.signal) });
    }
    const opened = this.#opened as Opened;
    opened.users++;
    clearTimeout(this.#timer);
    try {
      yield* work(await opened.past.catch((error: Error) => Promise.reject(new Refusal(forPage(error.message)))));
    } finally {
      opened.users--;
      if (opened !== this.#opened) release(opened);
      else this.#timer = setTimeout(() => this.#replace(undefined), KEPT_MS).unref();
    }
  }

  #replace(next: Opened | undefined): void {
    const former = this.#opened;
    this.#opened = next;
    former?.canceled.abort();
    if (former !== undefined) release(former);
  }
}

function release({ past, users }: Opened): void {
  // The caller of `use` has got the error of a replay. The system cleans up temporary files that cannot be removed.
  if (users === 0) past.then((found) => found.close()).catch(() => undefined);
}
