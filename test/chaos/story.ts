import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { Model } from "../simulator/checkers/model.ts";
import { range } from "../simulator/checkers/model-store.ts";
import type { Command, Outcome, Request, WatchEvent, WatchMessage } from "../simulator/history.ts";
import { get, put, watchAll } from "../simulator/plain-requests.ts";
import { type ChaosEvent, recordEvent } from "./events.ts";
import { appendHistory, type Call, type Entry, JOURNAL, type User } from "./history.ts";

export const UNKNOWN: Outcome = { kind: "unknown", reason: "4 Deadline exceeded" };
export const DENIED: Outcome = { kind: "refused", reason: "7 etcdserver: permission denied" };
export const KEY = "register/0";

export { put };

/** Writes the history of a correct cluster, one request after another, unless a test asks for something wrong. */
export class Story {
  readonly model = new Model(0);
  readonly entries: Entry[] = [];
  readonly events: ChaosEvent[] = [];
  now = 1_000;

  constructor() {
    this.watch(JOURNAL);
  }

  timed(client = "c") {
    this.now += 2;
    return { client, member: "m1", from: this.now - 1, until: this.now };
  }

  call(request: Request, outcome: Outcome, fields: Partial<Call> = {}): void {
    this.entries.push({ ...this.timed(), kind: "call", user: "app", request, outcome, ...fields });
  }

  /** Changes the state, and tells the journal. */
  apply(command: Command): Outcome {
    const { result, changes } = this.model.execute(command);
    const events = changes.map(({ kind, kv }) => ({ kind, kv, prevKv: undefined }));
    if (events.length > 0) this.tell(JOURNAL, events);
    return result as Outcome;
  }

  write(command: Command, outcome?: Outcome, fields: Partial<Call> = {}): void {
    const { from } = this.timed();
    const right = this.apply(command);
    this.call(command, outcome ?? right, { from, ...fields });
  }

  read(key: string, { at = this.model.revision, header = at, serializable = false, user = "app" }: Read = {}): void {
    const request = get(key, "", { serializable });
    this.call(request, { kind: "ok", response: range(this.model.store, request, at, header) }, { user });
  }

  watch(client: string): void {
    this.#message(client, { kind: "create", request: watchAll({ startRevision: 2 }) });
    this.tell(client, [], true);
  }

  tell(client: string, events: readonly WatchEvent[], created = false): void {
    const rest = { watchId: 0n, canceled: false, compactRevision: 0, cancelReason: "", fragment: false };
    this.#message(client, { kind: "response", response: { ...rest, revision: this.model.revision, created, events } });
  }

  #message(client: string, message: WatchMessage): void {
    const timed = this.timed(client);
    this.entries.push({ ...timed, from: timed.until, kind: "watch", stream: 1, message });
  }

  /** Lease 7, of 3 s, with one key. */
  lease(): void {
    this.write({ kind: "leaseGrant", id: 7n, ttlSeconds: 3 });
    this.write(put("lease/7/a", "leased", { lease: 7n }));
  }

  renew(ttlSeconds: number | undefined, client = "c"): void {
    const response = { kind: "leaseKeepAlive", revision: 0, id: 7n, ttlSeconds: ttlSeconds ?? 0 } as const;
    this.call({ kind: "leaseKeepAlive", id: 7n }, ttlSeconds === undefined ? UNKNOWN : { kind: "ok", response }, {
      client,
    });
  }

  expire(afterMs: number): void {
    this.now += afterMs;
    this.apply({ kind: "leaseRevoke", id: 7n });
  }

  fault(name: string, ms: number): void {
    this.events.push({ kind: "fault", name, members: ["m1"], detail: "", from: this.now, until: this.now + ms });
  }

  permit(kind: "grantPermission" | "revokePermission", outcome: { kind: "ok" } | Outcome = { kind: "ok" }): void {
    this.entries.push({ ...this.timed(), kind, subject: "gate/1", outcome });
  }

  hold(token: number, ms: number): void {
    this.entries.push({ ...this.timed(), until: this.now + ms, kind: "hold", lock: "a", token });
  }

  end(member: string, hash: number, isBack = true): void {
    this.events.push({ kind: "end", member, isBack, revision: 9, hash, at: this.now });
  }

  save(): string {
    const directory = mkdtempSync(join(tmpdir(), "quorate-story-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    writeFileSync(join(directory, "round.json"), JSON.stringify({ electionMs: 1_000 }));
    appendHistory(directory, "story", this.entries);
    for (const event of this.events) recordEvent(directory, event);
    return directory;
  }
}

interface Read {
  readonly at?: number;
  readonly header?: number;
  readonly serializable?: boolean;
  readonly user?: User;
}
