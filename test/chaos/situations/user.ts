/** The work of one client, and the record of what the client has seen. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyValue, Outcome, Request, Response } from "../../simulator/history.ts";
import { get, put, txn } from "../../simulator/plain-requests.ts";
import { now } from "../events.ts";
import type { Call } from "../history.ts";
import type { Answer, CallKind, Client, Listener, Loss, Pair, WatchName } from "./clients/client.ts";

/** A call begins this often, whether or not earlier calls have ended. */
export const CALL_MS = 500;
const CYCLE: readonly CallKind[] = ["put", "get", "txn", "get"];
/** Every third write has 4 KB, which do not fit into a packet even if they are compressed. */
const LARGE_EVERY = 6;
const LARGE_RANDOM_BYTES = 3_000;
/** A call fails after this time even if its client ignores the deadline. */
const HANG_MS = 30_000;

export function keyValueOf(key: string, { value, createRevision, modRevision, version }: Pair): KeyValue {
  return { key, value: withoutPadding(value), createRevision, modRevision, version, lease: 0n };
}

const withoutPadding = (value: string): string => value.replace(/\|.*/, "");

export class User implements Listener {
  /** The kind of client and its route, such as "Go/one". */
  readonly name: string;
  /** The name of the member at which it began. */
  readonly home: string;
  /** Without a history, a user makes one call at a time, and its answers and watches are not checked. */
  readonly hasHistory: boolean;
  readonly key: string;
  readonly quietKey: string;
  /** In the order in which they ended. */
  readonly calls: Call[] = [];
  /** The events of the busy watch. */
  readonly changes: { readonly kv: KeyValue; readonly at: number }[] = [];
  readonly losses = new Map<Loss, { readonly reason: string; readonly at: number }>();
  /** The value in the last event of the quiet watch. */
  quietValue = "";
  lease = "";
  readonly #begun: Promise<void>[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(name: string, home: string, hasHistory: boolean) {
    this.name = name;
    this.home = home;
    this.hasHistory = hasHistory;
    this.key = `busy/${name}`;
    this.quietKey = `quiet/${name}`;
  }

  onChange(watch: WatchName, pair: Pair): void {
    if (watch === "quiet") this.quietValue = pair.value;
    else this.changes.push({ kv: keyValueOf(this.key, pair), at: now() });
  }

  onLoss(what: Loss, reason: string): void {
    if (!this.losses.has(what)) this.losses.set(what, { reason, at: now() });
  }

  /** Users with different values of `phase` make their large writes at different times. */
  start(client: Pick<Client, "lease" | "call">, phase: number): void {
    this.lease = client.lease;
    this.#timer = setInterval(() => {
      if (this.hasHistory || this.calls.length === this.#begun.length)
        this.#begun.push(this.#call(client, phase + this.#begun.length));
    }, CALL_MS);
  }

  /** Resolves when all calls have ended. */
  /** Resolves when the calls that have begun so far have ended. */
  async settle(): Promise<void> {
    await Promise.all(this.#begun);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.settle();
  }

  async #call(client: Pick<Client, "call">, number: number): Promise<void> {
    const kind = CYCLE[number % CYCLE.length] as CallKind;
    const value = `${this.name} ${number}`;
    const padding = number % LARGE_EVERY === 0 ? `|${randomBytes(LARGE_RANDOM_BYTES).toString("base64")}` : "";
    const write = put(this.key, value);
    const request: Request = { put: write, txn: txn([], [write]), get: get(this.key) }[kind];
    const from = now();
    const outcome = await Promise.race([
      client.call(kind, value + padding).then(
        (answer): Outcome => ({ kind: "ok", response: this.#responseOf(kind, answer) }),
        (error): Outcome => ({ kind: error.mayBeApplied === false ? "refused" : "unknown", reason: error.message }),
      ),
      sleep<Outcome>(HANG_MS, { kind: "unknown", reason: "the client has not ended the call" }, { ref: false }),
    ]);
    const times = { from, until: now() };
    this.calls.push({ kind: "call", client: this.name, member: this.home, user: "nobody", request, outcome, ...times });
  }

  #responseOf(kind: CallKind, { revision = 0, pairs = [] }: Answer): Response {
    const written = { kind: "put", revision, prevKv: undefined } as const;
    if (kind === "put") return written;
    if (kind === "txn") return { kind, revision, succeeded: true, responses: [written] };
    const kvs = pairs.map((pair) => keyValueOf(this.key, pair));
    return { kind: "range", revision, kvs, more: false, count: kvs.length };
  }
}
