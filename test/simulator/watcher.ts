import { WatchCreateRequest, type WatchRequest } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { WatchResponse, WatchStream } from "./history.ts";
import type { ClientStream } from "./sim-rpc.ts";
import type { Simulation } from "./simulation.ts";
import { watchRequestOf, watchResponseOf } from "./wire.ts";
import type { Client } from "./workload.ts";

/** One watch from the view of its client, over all its streams. */
interface Watch {
  readonly request: WatchCreateRequest;
  /** The revision at which the next stream continues: after all received events and progress notifications. */
  next: number;
  watchId: bigint | undefined;
}

interface Connection {
  readonly stream: ClientStream<WatchRequest>;
  readonly record: WatchStream;
  /** They are created in the order of the requests (W-2). */
  readonly unanswered: Watch[];
}

const RETRY_MS = 200;

/**
 * A client with several watches on one stream, at one member at a time. When the stream breaks, and sometimes without a
 * reason, it continues at another member after the last received revision.
 */
export class Watcher {
  readonly #client: Client;
  readonly #deps: Simulation;
  #watches: Watch[] = [];
  #isSettling = false;
  #connection: Connection | undefined;

  constructor(client: Client, deps: Simulation) {
    this.#client = client;
    this.#deps = deps;
  }

  start(): void {
    this.#deps.world.schedule(this.#client.owner, 0, "watcher", () => void this.#run());
  }

  /** From now on, it always reads, and changes nothing any more. */
  settle(): void {
    this.#isSettling = true;
    if (this.#connection === undefined) return;
    this.#connection.stream.setReading(true);
    // A watch of old revisions. Nothing is written any more, so no new event helps it to catch up.
    const startRevision = Math.max(1, this.#client.knowledge.revision - this.#client.random.below(40));
    const request = WatchCreateRequest.create({ key: "\0", rangeEnd: "\0" });
    const watch: Watch = { request, next: startRevision, watchId: undefined };
    this.#watches.push(watch);
    this.#create(this.#connection, watch, 0n);
  }

  #create({ stream, record, unanswered }: Connection, watch: Watch, watchId: bigint): void {
    const request = { ...watch.request, startRevision: watch.next, watchId };
    watch.watchId = undefined;
    unanswered.push(watch);
    this.#deps.history.watched(record, { kind: "create", request: watchRequestOf(request) });
    stream.send({ requestUnion: { kind: "createRequest", value: request } });
  }

  askProgress(): void {
    if (this.#connection === undefined) return;
    this.#deps.history.watched(this.#connection.record, { kind: "progressRequest" });
    this.#connection.stream.send({ requestUnion: { kind: "progressRequest", value: {} } });
  }

  async #run(): Promise<void> {
    const { world, cluster } = this.#deps;
    const { random, owner } = this.#client;
    for (;;) {
      if (this.#watches.length === 0 || (!this.#isSettling && random.chance(0.2))) {
        this.#watches = Array.from({ length: random.between(1, this.#deps.plan.workload.watchesPerStream) }, () =>
          this.#draw(),
        );
      }
      await this.#watch(random.pick(cluster.known()));
      await world.delay(owner, RETRY_MS, "watch again");
    }
  }

  #draw(): Watch {
    const { random, requests } = this.#client;
    const { revision } = this.#client.knowledge;
    const startRevision = random.pick([0, 0, 1, revision, Math.max(1, revision - random.below(40)), revision + 3]);
    const filters = random.pick([[], [], [], [0], [1]]);
    const request = WatchCreateRequest.create({
      ...requests.range(),
      startRevision,
      filters,
      prevKv: random.chance(0.5),
      fragment: random.chance(0.3),
      progressNotify: random.chance(0.3),
    });
    return { request, next: startRevision, watchId: undefined };
  }

  /** Uses one stream until it ends. */
  async #watch(member: number): Promise<void> {
    const { world, port, history } = this.#deps;
    const { random, owner, number } = this.#client;
    const record = history.openStream(number, member);
    const unanswered: Watch[] = [];
    let isOver = false;
    const stream = port.stream(
      owner,
      member,
      rpcs.WatchWatch,
      (message) => {
        const response = watchResponseOf(message);
        history.watched(record, { kind: "response", response });
        this.#received(response, unanswered);
      },
      (code, message) => {
        isOver = true;
        history.watched(record, { kind: "end", reason: `${code} ${message}` });
      },
      random.chance(0.2) ? { hasleader: "true" } : {},
    );
    const connection = { stream, record, unanswered };
    this.#connection = connection;
    const { watchStreamMs } = this.#deps.plan.workload;
    const choosesIds = random.chance(0.3);
    for (const [i, watch] of this.#watches.entries()) this.#create(connection, watch, choosesIds ? BigInt(i + 10) : 0n);
    // At once, while watches of old revisions have not caught up.
    if (random.chance(0.4)) this.askProgress();
    const until = world.now + random.real(0, watchStreamMs);
    const choices = Math.ceil((12 * watchStreamMs) / 8_000);
    while (!isOver && (this.#isSettling || world.now < until) && this.#watches.length > 0) {
      await world.delay(owner, random.real(50, 600), "watching");
      if (isOver || this.#isSettling) continue;
      const choice = random.below(choices);
      if (choice < 3) stream.setReading(choice > 0);
      else if (choice < 5) this.askProgress();
      else if (choice === 5) this.#cancelOne(connection);
    }
    this.#connection = undefined;
    stream.close();
  }

  #cancelOne({ stream, record }: Connection): void {
    const { random } = this.#client;
    const watch = random.pick(this.#watches);
    if (watch.watchId === undefined || !random.chance(0.3)) return;
    this.#watches = this.#watches.filter((other) => other !== watch);
    this.#deps.history.watched(record, { kind: "cancel", watchId: watch.watchId });
    stream.send({ requestUnion: { kind: "cancelRequest", value: { watchId: watch.watchId } } });
  }

  #received(response: WatchResponse, unanswered: Watch[]): void {
    const { created, canceled, compactRevision, fragment, watchId, revision, events } = response;
    if (created) {
      const watch = unanswered.shift();
      if (watch !== undefined) watch.watchId = watchId;
      // A watch without a start revision begins after the revision at which it was created.
      if (watch?.next === 0) watch.next = revision + 1;
    }
    const watch = this.#watches.find((other) => other.watchId === watchId && watchId !== -1n);
    if (canceled) {
      if (compactRevision > 0 && watch !== undefined) watch.next = Math.max(watch.next, compactRevision);
      else this.#watches = this.#watches.filter((other) => other !== watch);
      return;
    }
    if (created || fragment) return;
    const told = watch === undefined ? (watchId === -1n ? this.#watches : []) : [watch];
    // All events of a revision arrive together, so the last response contains all of its revision.
    const complete = events.at(-1)?.kv.modRevision ?? revision;
    for (const one of told) if (one.watchId !== undefined) one.next = Math.max(one.next, complete + 1);
  }
}
