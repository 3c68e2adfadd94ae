/** A program with a real client that writes and reads its key all the time, and records what it sees. */
import type { CallKind, Client, Listener, Loss, Pair, WatchName } from "../chaos/situations/clients/client.ts";

/** A call begins this often, whether or not earlier calls have ended. */
const CALL_MS = 500;
const CYCLE: readonly CallKind[] = ["put", "get", "txn", "get"];

export interface Write {
  readonly revision: number;
  readonly acknowledgedAt: number;
}

export class BusyProgram implements Listener {
  readonly writes: Write[] = [];
  readonly failures: { readonly begunAt: number; readonly reason: string }[] = [];
  readonly losses: string[] = [];
  /** The time at which each revision has arrived. */
  readonly arrivals: Record<WatchName, Map<number, number>> = { busy: new Map(), quiet: new Map() };
  lease = "";
  readonly #calls: Promise<void>[] = [];
  #timer: NodeJS.Timeout | undefined;

  onChange(watch: WatchName, { modRevision }: Pair): void {
    this.arrivals[watch].set(modRevision, Date.now());
  }

  onLoss(what: Loss, reason: string): void {
    this.losses.push(`${what}: ${reason}`);
  }

  start(client: Client): void {
    this.lease = client.lease;
    this.#timer = setInterval(() => this.#calls.push(this.#call(client, this.#calls.length)), CALL_MS);
  }

  /** Resolves when the last call has ended. The watches and the renewals go on. */
  async stopCalls(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#calls);
  }

  async #call(client: Client, number: number): Promise<void> {
    const kind = CYCLE[number % CYCLE.length] as CallKind;
    const begunAt = Date.now();
    try {
      const { revision } = await client.call(kind, `${number}`);
      if (kind !== "get") this.writes.push({ revision, acknowledgedAt: Date.now() });
    } catch (error) {
      this.failures.push({ begunAt, reason: `${kind}: ${error}` });
    }
  }
}
