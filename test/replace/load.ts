/** Puts at a steady rate at all members, and watches. Both go on when members restart. */
import { decode } from "../../proto/codec.ts";
import { WatchCreateRequest, type WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { Event, KeyValue } from "../../proto/generated/mvccpb.ts";
import type { Cluster, MemberProcess } from "../support/cluster.ts";
import { until } from "../support/until.ts";
import type { Record } from "./record.ts";

export const PUTS = "put/";
const KEYS = 5_000;
const TURN_MS = 5;
const MAX_IN_FLIGHT = 500;
const PUT_TIMEOUT_MS = 10_000;
const REOPEN_MS = 50;
const STALL_MS = 30_000;

/** All keys that begin with this prefix, which ends with a slash. */
export function rangeOf(prefix: string): { readonly key: string; readonly rangeEnd: string } {
  return { key: prefix, rangeEnd: `${prefix.slice(0, -1)}0` };
}

export class Load {
  readonly #cluster: Cluster;
  readonly #record: Record;
  readonly #putsPerSecond: number;
  readonly #startedAt = performance.now();
  readonly #timer: NodeJS.Timeout;
  #number = 0;
  #inFlight = 0;
  #lastAnswerAt = performance.now();
  #longestGapMs = 0;
  failures = 0;

  constructor(cluster: Cluster, record: Record, putsPerSecond: number) {
    this.#cluster = cluster;
    this.#record = record;
    this.#putsPerSecond = putsPerSecond;
    this.#timer = setInterval(() => this.#turn(), TURN_MS);
  }

  #turn(): void {
    const wanted = ((performance.now() - this.#startedAt) / 1_000) * this.#putsPerSecond;
    while (this.#number < wanted && this.#inFlight < MAX_IN_FLIGHT) this.#put(++this.#number);
  }

  #put(number: number): void {
    const running = this.#cluster.members.filter((member) => member.running);
    const member = running[number % running.length];
    if (member === undefined) return;
    this.#inFlight++;
    this.#cluster
      .client(member)
      .put(`${PUTS}${number % KEYS}`, String(number), {}, PUT_TIMEOUT_MS)
      .then(
        ({ header }) => {
          this.#record.acknowledge(header?.revision ?? 0, number);
          const now = performance.now();
          this.#longestGapMs = Math.max(this.#longestGapMs, now - this.#lastAnswerAt);
          this.#lastAnswerAt = now;
        },
        // Its outcome is unknown, and its number is not used again.
        () => void this.failures++,
      )
      .finally(() => void this.#inFlight--);
  }

  /** Returns the longest time without an acknowledged put since the last call. */
  resetLongestGap(): number {
    const gap = Math.max(this.#longestGapMs, performance.now() - this.#lastAnswerAt);
    this.#longestGapMs = 0;
    return gap;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await until("all puts are answered", () => this.#inFlight === 0);
  }
}

/** Watches a prefix from the first revision on, and goes on at another member when its own is lost. */
export class Following {
  readonly #cluster: Cluster;
  readonly prefix: string;
  readonly #onEvent: (event: Uint8Array, revision: number) => void;
  readonly #onCanceled: (reason: string) => void;
  #member: MemberProcess;
  #next = 1;
  #reopened = 0;
  #isOver = false;
  #cancel = (): void => undefined;

  constructor(
    cluster: Cluster,
    first: MemberProcess,
    prefix: string,
    onEvent: (event: Uint8Array, revision: number) => void,
    onCanceled: (reason: string) => void,
  ) {
    this.#cluster = cluster;
    this.prefix = prefix;
    this.#member = first;
    this.#onEvent = onEvent;
    this.#onCanceled = onCanceled;
    this.#open(first);
  }

  /** The first revision that has not arrived. */
  get next(): number {
    return this.#next;
  }

  /** The member that has the watch. */
  get member(): MemberProcess {
    return this.#member;
  }

  /** Resolves with true when this revision has arrived. If it does not arrive, opens the watch again. */
  async reaches(revision: number): Promise<boolean> {
    try {
      await until("the watch has the put", () => this.#next > revision, STALL_MS);
      return true;
    } catch {
      this.#cancel();
      return false;
    }
  }

  /** Continues at another member if this one, which has ended, had the watch. Over TLS, grpc-js can miss the end. */
  leave(member: MemberProcess): void {
    if (this.#member === member) this.#cancel();
  }

  stop(): void {
    this.#isOver = true;
    this.#cancel();
  }

  #open(member: MemberProcess): void {
    this.#member = member;
    const stream = this.#cluster.client(member).watch();
    this.#cancel = () => stream.cancel();
    let isLost = false;
    const reopen = (): void => {
      if (isLost || this.#isOver) return;
      isLost = true;
      stream.cancel();
      setTimeout(() => {
        const others = this.#cluster.members.filter((other) => other !== member && other.running);
        if (!this.#isOver) this.#open(others[this.#reopened++ % others.length] ?? member);
      }, REOPEN_MS);
    };
    stream.on("error", reopen).on("end", reopen);
    stream.on("data", ({ canceled, cancelReason, events }: WatchResponse) => {
      if (isLost || this.#isOver) return;
      if (canceled) this.#onCanceled(cancelReason);
      for (const event of events) {
        const { modRevision } = decode(KeyValue, decode(Event, event).kv);
        this.#onEvent(event, modRevision);
        this.#next = modRevision + 1;
      }
    });
    const range = { ...rangeOf(this.prefix), startRevision: this.#next };
    stream.write({ requestUnion: { kind: "createRequest", value: WatchCreateRequest.create(range) } });
  }
}
