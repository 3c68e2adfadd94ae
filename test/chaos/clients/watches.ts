/** The clients that watch. Each stream has one watch, which continues where the previous stream has ended. */

import { setTimeout as sleep } from "node:timers/promises";
import { WatchCreateRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { calls } from "../../simulator/calls.ts";
import type { WatchMessage, WatchResponse } from "../../simulator/history.ts";
import { watchRequestOf, watchResponseOf } from "../../simulator/wire.ts";
import { now } from "../events.ts";
import { JOURNAL } from "../history.ts";
import { type Client, OUTDATED_TOKEN } from "./client.ts";
import { KeyRequests } from "./keys.ts";
import { PATIENCE_MS } from "./site.ts";

const POLL_MS = 100;
/** The watcher tries another member if it hears nothing for this time. */
const SILENT_MS = 1_500;

export class Watcher {
  readonly #client: Client;
  readonly #isJournal: boolean;
  #request: WatchCreateRequest;
  /** All events before this revision have arrived. 0 until a watch without a start revision is created. */
  #next = 2;
  #streams = 0;
  /** The revision at which the watcher is done, and the time at which it was set. */
  #goal: { readonly revision: number; readonly at: number } | undefined;

  constructor(client: Client) {
    this.#client = client;
    this.#isJournal = client.name === JOURNAL;
    this.#request = WatchCreateRequest.create({ key: "\0", rangeEnd: "\0" });
  }

  get revision(): number {
    return this.#next - 1;
  }

  finishAt(revision: number): void {
    this.#goal = { revision, at: now() };
  }

  async run(): Promise<void> {
    const { random, site } = this.#client;
    while (!this.#isDone) {
      const isPlayful = !this.#isJournal && !site.isStopping;
      if (isPlayful && (this.#streams === 0 || random.chance(0.1))) this.#draw();
      await this.#follow(this.#isJournal ? Infinity : now() + random.logReal(200, 4_000));
      this.#client.moveOn();
      // After a long pause the watch has to catch up, or a compaction has overtaken it.
      await sleep(isPlayful ? random.pick([0, 0, 20, 200, 2_000]) : POLL_MS);
    }
    const goal = this.#goal;
    if (goal === undefined || this.revision >= goal.revision) return;
    this.#client.stuck("watch", goal.at, `the watch is at revision ${this.revision} of ${goal.revision}`);
  }

  get #isDone(): boolean {
    const goal = this.#goal;
    return goal !== undefined && (this.revision >= goal.revision || now() - goal.at > PATIENCE_MS);
  }

  #draw(): void {
    const { random, site } = this.#client;
    this.#request = WatchCreateRequest.create({
      ...new KeyRequests(this.#client).range(),
      filters: random.pick([[], [], [], [0], [1]]),
      prevKv: random.chance(0.5),
    });
    this.#next = random.chance(0.3) ? 0 : Math.max(1, site.knowledge.revision + 3 - random.below(300));
  }

  /** Uses one stream. */
  async #follow(until: number): Promise<void> {
    const client = this.#client;
    const { link, site, random } = client;
    const headers = await client.prepare(link);
    if (headers === undefined) return;
    const about = { kind: "watch", client: client.name, member: link.member, stream: ++this.#streams } as const;
    let isOver = false;
    const record = (message: WatchMessage): void => {
      const at = now();
      site.record({ ...about, from: at, until: at, message });
    };
    const end = (reason: string): void => {
      if (isOver) return;
      isOver = true;
      stream.close();
      if (OUTDATED_TOKEN.test(reason)) client.forgetToken(link);
      record({ kind: "end", reason });
    };
    let heardAt = now();
    const stream = link.stream(rpcs.WatchWatch, headers, (result) => {
      if ("message" in result) return end(result.message);
      const response = watchResponseOf(result.response);
      if (OUTDATED_TOKEN.test(response.cancelReason)) return end(response.cancelReason);
      record({ kind: "response", response: { ...response, header: undefined } });
      // A member that is partitioned still reports its progress.
      if (response.events.length > 0 || !this.#isJournal) heardAt = now();
      if (!this.#advance(response)) end("the client starts again");
    });
    const request = { ...this.#request, startRevision: this.#next };
    record({ kind: "create", request: watchRequestOf(request) });
    stream.send({ requestUnion: { kind: "createRequest", value: request } });
    while (!isOver && !this.#isDone && now() < Math.min(until, heardAt + SILENT_MS)) {
      if (!this.#isJournal && (this.#goal !== undefined || random.chance(0.2))) {
        record({ kind: "progressRequest" });
        stream.send({ requestUnion: { kind: "progressRequest", value: {} } });
      }
      await sleep(POLL_MS);
    }
    end("the client moves on");
  }

  /** Returns false if the stream is of no more use. */
  #advance({ created, canceled, compactRevision, revision, events }: WatchResponse): boolean {
    const { knowledge } = this.#client.site;
    knowledge.revision = Math.max(knowledge.revision, revision);
    if (canceled) {
      this.#next = Math.max(this.#next, compactRevision);
      return false;
    }
    if (created) {
      if (this.#next === 0) this.#next = revision + 1;
    } else if (this.#isJournal) {
      // The journal asks again for a revision that it has missed, so that the checkers can name the lost event.
      for (const { kv } of events) {
        if (kv.modRevision > this.#next) return false;
        this.#next = Math.max(this.#next, kv.modRevision + 1);
      }
    } else this.#next = Math.max(this.#next, (events.at(-1)?.kv.modRevision ?? revision) + 1);
    return true;
  }
}

/** Compacts no further than the journal has read. Returns what has happened. */
export async function compactBehind(journal: Watcher, client: Client): Promise<string> {
  const revision = Math.max(1, journal.revision - client.random.pick([0, 0, 10, 200]));
  const outcome = await client.send(calls.compact({ revision, physical: client.random.chance(0.3) }));
  return `to revision ${revision}${outcome.kind === "ok" ? "" : `: ${outcome.reason}`}`;
}
