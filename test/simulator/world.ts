import type { Timer } from "../../src/platform/env.ts";
import { append } from "./collections.ts";
import { createRealWorldGuard, type RealWorldGuard, realImmediate } from "./real-world.ts";
import { Trace } from "./trace.ts";

/** The owner of events: one life of a member or a client. Undefined means the world itself. */
export interface Owner {
  readonly name: string;
  /** It has ended, and none of its events run. */
  dead: boolean;
  /** Its events wait until this time, because its process is paused or its event loop is blocked. See World.hold. */
  heldUntil: number;
  /** Of a client: the name in its certificate, which is its user. By default root. */
  readonly user?: string;
}

interface Event {
  time: number;
  sequence: number;
  readonly owner: Owner | undefined;
  readonly kind: string;
  readonly hash: number;
  run: (() => void) | undefined;
}

/** The number of events per turn of the real event loop. Microtasks run after each event. */
const BATCH = 256;

/** Called when an event throws, or a rejection of the owner is unhandled. It would end a real process. */
type OnUncaught = (owner: Owner | undefined, error: unknown) => void;

/**
 * Simulated time. Events run one by one, ordered by time and sequence number. All microtasks of an event run before the
 * next one, because Node runs them between two immediates. Nothing real happens in between, so the seed determines the
 * order of everything.
 */
export class World {
  readonly trace = new Trace();
  readonly #onUncaught: OnUncaught;
  #heap: Event[] = [];
  /** The due events of paused owners. */
  readonly #parked = new Map<Owner, Event[]>();
  #sequence = 0;
  #now = 0;
  #isOver = false;
  #current: Owner | undefined;
  events = 0;

  constructor(onUncaught: OnUncaught) {
    this.#onUncaught = onUncaught;
  }

  get now(): number {
    return this.#now;
  }

  /** Writes a line to the trace that helps to understand a failure: faults, elections, responses. */
  note(who: string, kind: string, detail = ""): void {
    this.trace.note(this.#now, who, kind, detail);
  }

  /** `hash` represents the data of the event. */
  schedule(owner: Owner | undefined, delayMs: number, kind: string, run: () => void, hash = 0): Timer {
    const time = this.#now + (delayMs > 0 ? delayMs : 0);
    const event: Event = { time, sequence: this.#sequence++, owner, kind, hash, run };
    this.#push(event);
    return {
      cancel: () => {
        event.run = undefined;
      },
    };
  }

  delay(owner: Owner | undefined, delayMs: number, kind: string): Promise<void> {
    return new Promise((resolve) => {
      this.schedule(owner, delayMs, kind, resolve);
    });
  }

  /** Runs no events of the owner for this time, or until it is released. */
  hold(owner: Owner, milliseconds: number): void {
    owner.heldUntil = Math.max(owner.heldUntil, this.#now + milliseconds);
    this.schedule(undefined, milliseconds, "goes on", () => {
      if (owner.heldUntil <= this.#now) this.release(owner);
    });
  }

  /** Runs the events that were due meanwhile, in order. */
  release(owner: Owner): void {
    owner.heldUntil = 0;
    const parked = this.#parked.get(owner) ?? [];
    this.#parked.delete(owner);
    for (const event of parked) {
      event.time = this.#now;
      // They were kept in the order in which they were due.
      event.sequence = this.#sequence++;
      this.#push(event);
    }
  }

  /** The run ends after the current event. */
  finish(): void {
    this.#isOver = true;
  }

  /** Runs until `finish`, or until there are no more events. */
  async run(): Promise<void> {
    const guard = createRealWorldGuard((what) =>
      this.#onUncaught(this.#current, new Error(`the real ${what} was reached`)),
    );
    const onRejection = (error: unknown): void => this.#onUncaught(this.#current, error);
    process.on("unhandledRejection", onRejection);
    try {
      while (!this.#isOver) await this.#batch(guard);
    } finally {
      process.removeListener("unhandledRejection", onRejection);
    }
  }

  #batch(guard: RealWorldGuard): Promise<void> {
    const step = (): void => this.#step();
    return new Promise((resolve) => {
      realImmediate(() => guard.close());
      for (let i = 0; i < BATCH; i++) realImmediate(step);
      realImmediate(() => {
        guard.open();
        resolve();
      });
    });
  }

  #step(): void {
    if (this.#isOver) return;
    for (;;) {
      const event = this.#pop();
      if (event === undefined) {
        this.#isOver = true;
        return;
      }
      const { owner, run } = event;
      if (run === undefined || owner?.dead === true) continue;
      if (owner !== undefined && owner.heldUntil > event.time) {
        append(this.#parked, owner, event);
        continue;
      }
      this.#now = event.time;
      this.#current = owner;
      this.events++;
      this.trace.event(event.time, owner?.name ?? "world", event.kind, event.hash);
      event.run = undefined;
      try {
        run();
      } catch (error) {
        this.#onUncaught(owner, error);
      }
      return;
    }
  }

  #push(event: Event): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const up = (at - 1) >> 1;
      const parent = heap[up] as Event;
      if (!isBefore(event, parent)) break;
      heap[at] = parent;
      at = up;
    }
    heap[at] = event;
  }

  #pop(): Event | undefined {
    const heap = this.#heap;
    const top = heap[0];
    const last = heap.pop();
    if (top === undefined || last === undefined || heap.length === 0) return top;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1] as Event, heap[child] as Event)) child++;
      const below = heap[child] as Event;
      if (!isBefore(below, last)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = last;
    return top;
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.time < b.time || (a.time === b.time && a.sequence < b.sequence);
}
