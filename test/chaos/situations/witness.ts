/** The reads and writes of the harness itself. They go to a member without a fault if there is one. */
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyValue, Outcome } from "../../simulator/history.ts";
import { put, txn } from "../../simulator/plain-requests.ts";
import type { ChaosCluster } from "../cluster.ts";
import { now } from "../events.ts";
import { type Call, KEYS } from "../history.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { type Gateway, pairOf } from "./gateway.ts";
import { insist } from "./patience.ts";
import { gatewayOf, headerAt } from "./probes.ts";
import type { RunLog } from "./run-log.ts";
import { keyValueOf, type User } from "./user.ts";

const WRITE_MS = 1_000;
const LOOK_MS = 500;
const DEAD_KEY = btoa(`${KEYS.nemesis}dead`);
const DEAD_TTL_SECONDS = 5;

export class Witness {
  /** The writes of the busy keys. */
  readonly calls: Call[] = [];
  /** What each revision has changed, as far as it has been read. */
  readonly journal: KeyValue[] = [];
  /** When the key of the lease without renewals was first missing. */
  deadLeaseEndedAt: number | undefined;
  readonly #cluster: ChaosCluster;
  readonly #member: SupervisedMember;
  readonly #gateway: Gateway;
  readonly #users: readonly User[];
  readonly #log: RunLog;
  readonly #begun: Promise<void>[] = [];
  #writer: NodeJS.Timeout | undefined;

  /** `users` are those with a history. */
  constructor(cluster: ChaosCluster, member: SupervisedMember, users: readonly User[], log: RunLog) {
    this.#cluster = cluster;
    this.#member = member;
    this.#gateway = gatewayOf(cluster, member);
    this.#users = users;
    this.#log = log;
  }

  /** Writes all busy keys once a second, so that a watch has events even if the writes of its own user fail. */
  start(): void {
    this.#writer = setInterval(() => this.#begun.push(this.#writeBusyKeys(this.#begun.length)), WRITE_MS);
  }

  async stop(): Promise<void> {
    clearInterval(this.#writer);
    await Promise.all(this.#begun);
  }

  async writeQuietKeys(value: string): Promise<void> {
    await insist(() => this.#putAll(this.#users.map(({ quietKey }) => ({ key: quietKey, value }))));
  }

  /** Saves the journal, and compacts all of it. Returns the revision of the compaction. */
  async compact(): Promise<number> {
    const revision = await this.readJournal();
    await this.#gateway.call("kv/compaction", { revision });
    return revision;
  }

  /** Extends the journal to the current revision, and returns that revision. */
  async readJournal(): Promise<number> {
    const revision = Number((await headerAt(this.#cluster, this.#member)).revision);
    const last = (): number => this.journal.at(-1)?.modRevision ?? 1;
    const busyKeys = new Set(this.#users.map(({ key }) => key));
    await insist(async () => {
      if (last() >= revision) return;
      const all = { key: btoa("\0"), range_end: btoa("\0"), start_revision: last() + 1 };
      for await (const { events = [] } of this.#gateway.watch(all)) {
        for (const { kv } of events) {
          const [key, modRevision] = [atob(kv.key), Number(kv.mod_revision)];
          if (busyKeys.has(key)) this.journal.push(keyValueOf(key, pairOf(kv)));
          else if (modRevision > last()) this.journal.push(placeholderOf(modRevision));
        }
        if (last() >= revision) return;
      }
    });
    return last();
  }

  /** Grants a lease that is never renewed, and looks for its end from then on. */
  async grantDeadLease(): Promise<void> {
    const { ID } = await this.#gateway.call("lease/grant", { TTL: DEAD_TTL_SECONDS });
    await this.#gateway.call("kv/put", { key: DEAD_KEY, lease: ID });
    // After this read, the member has the key, so a serializable read cannot miss it too early.
    await this.#gateway.call("kv/range", { key: DEAD_KEY });
    void this.#awaitDeadLease();
  }

  /** Reports a loss unless the lease is renewed before the deadline. Its remaining time must grow within one term. */
  async awaitRenewal(user: User, deadline: number): Promise<void> {
    let before = { term: "", left: 0 };
    for (; now() < deadline && !user.losses.has("lease"); await sleep(LOOK_MS)) {
      const { header, TTL = 0 } = await insist(() => this.#gateway.call("lease/timetolive", { ID: user.lease }));
      if (header.raft_term === before.term && Number(TTL) > before.left) return;
      if (Number(TTL) < 0) user.onLoss("lease", "the lease has expired");
      before = { term: header.raft_term, left: Number(TTL) };
    }
    user.onLoss("lease", "no renewal has reached the leader after the fault");
  }

  async #awaitDeadLease(): Promise<void> {
    for (; this.deadLeaseEndedAt === undefined; await sleep(LOOK_MS)) {
      try {
        const { kvs = [] } = await this.#gateway.call("kv/range", { key: DEAD_KEY, serializable: true });
        // A member that has just started can lack the key only because it has not applied its log yet.
        if (kvs.length === 0 && !(await this.#gateway.call("kv/range", { key: DEAD_KEY })).kvs?.length)
          this.deadLeaseEndedAt = now();
      } catch (error) {
        this.#log.note(`the harness cannot read the key of the dead lease: ${error}`);
      }
    }
  }

  async #putAll(pairs: readonly { key: string; value: string }[]): Promise<number> {
    const success = pairs.map(({ key, value }) => ({ request_put: { key: btoa(key), value: btoa(value) } }));
    return Number((await this.#gateway.call("kv/txn", { success })).header.revision);
  }

  async #writeBusyKeys(number: number): Promise<void> {
    const pairs = this.#users.map(({ key }) => ({ key, value: `harness ${key} ${number}` }));
    const request = txn(
      [],
      pairs.map(({ key, value }) => put(key, value)),
    );
    const from = now();
    const outcome = await this.#putAll(pairs).then(
      (revision): Outcome => {
        const responses = pairs.map(() => ({ kind: "put", revision, prevKv: undefined }) as const);
        return { kind: "ok", response: { kind: "txn", revision, succeeded: true, responses } };
      },
      (error): Outcome => ({ kind: "unknown", reason: error.message }),
    );
    const caller = { client: "harness", member: this.#member.name, user: "nobody" } as const;
    this.calls.push({ kind: "call", ...caller, request, outcome, from, until: now() });
  }
}

/** Stands for a revision that has changed no busy key. The checkers accept such a write without a call. */
function placeholderOf(revision: number): KeyValue {
  const pair = { value: "", createRevision: revision, modRevision: revision, version: 1 };
  return keyValueOf(`${KEYS.nemesis}${revision}`, pair);
}
