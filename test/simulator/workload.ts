import { rpcs } from "../../proto/generated/services.ts";
import { Code } from "../../src/api/errors.ts";
import { type Call, calls, keepAliveOutcomeOf, membersCall, outcomeOf } from "./calls.ts";
import { minTtlSeconds } from "./checkers/model.ts";
import { isAlarmRefusal } from "./checkers/model-alarms.ts";
import type { Outcome } from "./history.ts";
import { keepLeases } from "./keeper.ts";
import type { Random } from "./random.ts";
import { type Knowledge, Requests, remember } from "./requests.ts";
import type { Simulation } from "./simulation.ts";
import { distanceMsOf, OPERATION_KINDS, type OperationKind, type Plan } from "./swarm.ts";
import { TENANTS } from "./user-admin.ts";
import { Watcher } from "./watcher.ts";
import { outcomeOfError } from "./wire.ts";
import type { Owner } from "./world.ts";

/** The member ends after such an error, and supervisor.ts judges whether it had a reason. */
const STORE_FAULT = /the state store \S+ (?:is damaged|failed .*\(simulated\))/;

/** A client on its own machine, with one request at a time. */
export interface Client {
  readonly number: number;
  readonly owner: Owner;
  readonly random: Random;
  readonly requests: Requests;
  readonly knowledge: Knowledge;
}

/** A client whose requests a scenario chooses. Each one goes to the member with that number. */
export interface ScriptedClient {
  readonly requests: Requests;
  send(member: number, call: Call, timeoutMs?: number): Promise<Outcome>;
  put(member: number): Promise<Outcome>;
  grant(member: number): Promise<Outcome>;
  /** Sends the renewals on one stream. Resolves when all have an outcome. */
  keepAlive(member: number, ids: readonly bigint[]): Promise<readonly Outcome[]>;
}

const TIMEOUTS_MS = [500, 2_000, 8_000, 20_000] as const;
const MUTATIONS: readonly OperationKind[] = ["put", "deleteRange", "txn"];
/** The number of successive reads while a compaction is in progress. */
const READS_BEFORE_COMPACTION = 12;
const FINAL_TIMEOUT_MS = 8_000;
const RETRY_MS = 100;

/** Half of the clients whose operations are recorded have users with few permissions. */
export function userOfClient({ users, workload }: Plan, number: number): string {
  const isTenant = users !== undefined && number <= workload.clients && number % 2 === 0;
  return isTenant ? (TENANTS[(number / 2) % TENANTS.length] as string) : "root";
}

/** All clients of a run. They continue until they are stopped, whatever happens to the members. */
export class Workload {
  /** The number of requests in progress. */
  busy = 0;
  readonly #deps: Simulation;
  readonly #knowledge: Knowledge = { revision: 1, leases: [], values: [] };
  readonly #watchers: Watcher[] = [];
  #isStopping = false;

  constructor(deps: Simulation) {
    this.#deps = deps;
  }

  start(): void {
    const { clients, watchers, keepAlives } = this.#deps.plan.workload;
    let number = 0;
    for (let i = 0; i < clients; i++) {
      const client = this.#client(++number);
      this.#deps.world.schedule(client.owner, 0, "client", () => void this.#operate(client));
    }
    for (let i = 0; i < watchers; i++) {
      const watcher = new Watcher(this.#client(++number), this.#deps);
      this.#watchers.push(watcher);
      watcher.start();
    }
    if (keepAlives) keepLeases(this.#client(++number), this.#deps, () => this.#isStopping);
  }

  /** Each of these needs its own number. */
  scripted(number = 300): ScriptedClient {
    const client = this.#client(number);
    return {
      requests: client.requests,
      send: (member, call, timeoutMs) => this.#call(client, member, call, timeoutMs),
      put: (member) => this.#one(client, member, "put"),
      grant: (member) => this.#one(client, member, "leaseGrant"),
      keepAlive: (member, ids) => this.#keepAlive(client, member, ids, Math.max(...TIMEOUTS_MS)),
    };
  }

  /** Sends no new requests. The watches stay, and only read from now on. */
  stop(): void {
    this.#isStopping = true;
    for (const watcher of this.#watchers) watcher.settle();
  }

  /** Watchers request progress. They must have received all events by then. */
  askProgress(): void {
    for (const watcher of this.#watchers) watcher.askProgress();
  }

  /** Reads all keys at a member, until it responds or the time is over. */
  readAll(member: number, patienceMs: number): Promise<boolean> {
    return this.#retry(100 + member, member, patienceMs, () => calls.range({ key: "\0", rangeEnd: "\0" }));
  }

  /** Reads with two clients. The second one starts up to `apartMs` later. */
  async readTwice(member: number, patienceMs: number, apartMs: number): Promise<void> {
    const { world, random } = this.#deps;
    const first = this.readAll(member, patienceMs);
    await world.delay(undefined, random.split(`second reader at ${member}`).real(0, apartMs), "second reader");
    await Promise.all([first, this.readAll(member, patienceMs)]);
  }

  /** Writes at a member, until the write is acknowledged or the time is over. */
  writeOne(member: number, patienceMs: number): Promise<boolean> {
    return this.#retry(200 + member, member, patienceMs, ({ requests }) =>
      calls.put({ ...requests.put(), lease: 0n, ignoreLease: false, ignoreValue: false }),
    );
  }

  async #retry(number: number, member: number, patienceMs: number, draw: (client: Client) => Call): Promise<boolean> {
    const { world, plan } = this.#deps;
    const client = this.#client(number);
    // A read through a follower takes four messages, and may wait as long for the read before it.
    const timeoutMs = FINAL_TIMEOUT_MS + 8 * distanceMsOf(plan);
    for (const until = world.now + patienceMs; world.now < until; await world.delay(client.owner, RETRY_MS, "retry")) {
      if ((await this.#call(client, member, draw(client), timeoutMs)).kind === "ok") return true;
    }
    return false;
  }

  #client(number: number): Client {
    const random = this.#deps.random.split(`client ${number}`);
    const owner: Owner = { name: `c${number}`, dead: false, heldUntil: 0, user: userOfClient(this.#deps.plan, number) };
    const knowledge = this.#knowledge;
    const requests = new Requests(this.#deps.plan.workload, random, knowledge, `${number}`);
    return { number, owner, random, requests, knowledge };
  }

  async #operate(client: Client): Promise<void> {
    const { random, owner } = client;
    const { mix, thinkMs } = this.#deps.plan.workload;
    const kinds = OPERATION_KINDS.map((kind) => [mix[kind], kind] as const);
    let member = random.pick(this.#deps.cluster.known());
    while (!this.#isStopping) {
      const kind = random.weighted(kinds);
      const outcome = await this.#one(client, member, kind);
      if (outcome.kind === "ok" && MUTATIONS.includes(kind) && random.chance(0.3)) {
        // After an acknowledged write, a read at any member must find it.
        await this.#one(client, random.pick(this.#deps.cluster.known()), "range");
      }
      if (outcome.kind === "unknown" || random.chance(0.1)) member = random.pick(this.#deps.cluster.known());
      await this.#deps.world.delay(owner, random.exponential(thinkMs), "think");
    }
  }

  #one(client: Client, member: number, kind: OperationKind): Promise<Outcome> {
    const { requests, random, knowledge } = client;
    const send = (call: Call): Promise<Outcome> => this.#call(client, member, call);
    switch (kind) {
      case "put":
      case "deleteRange":
        return send(calls[kind](requests[kind]()));
      case "txn":
        return send(calls.txn(requests.txn()));
      case "range":
        return send(calls.range(requests.readRange("now")));
      case "serializableRange":
        return send(calls.range(requests.readRange("serializable")));
      case "oldRange":
        return send(calls.range(requests.readRange("old")));
      case "compact":
        return random.chance(0.3) ? this.#compactUnderReads(client, member) : send(calls.compact(requests.compact()));
      case "leaseGrant": {
        const ID = random.chance(0.5) ? 0n : BigInt(random.between(1, 1_000));
        const TTL = random.between(1, this.#deps.plan.workload.leaseSeconds);
        // The log contains the value after it was raised to the minimum (L-1).
        const { recorded } = calls.grant({ ID, TTL: Math.max(TTL, minTtlSeconds(this.#deps.plan)) });
        return send({ ...calls.grant({ ID, TTL }), recorded });
      }
      case "leaseRevoke":
        return send(calls.revoke({ ID: requests.lease() }));
      case "leaseKeepAlive":
        return this.#keepAlive(client, member, [requests.lease()], random.pick(TIMEOUTS_MS)).then(
          ([outcome]) => outcome as Outcome,
        );
      case "leaseTimeToLive":
        return send(calls.timeToLive({ ID: requests.lease(), keys: random.chance(0.5) }));
      case "leaseLeases":
        return send(calls.leases());
      case "hashKv":
        return send(
          calls.hashKv({ revision: random.chance(0.5) ? 0 : Math.max(0, knowledge.revision - random.below(20)) }),
        );
      case "status":
        return send(calls.status());
      case "members":
        return send(membersCall({ kind: "members", change: "list", linearizable: random.chance(0.5) }));
    }
  }

  /**
   * Compacts while the same member reads the history that the compaction removes, so that one of the reads is in
   * progress then.
   */
  async #compactUnderReads(client: Client, member: number): Promise<Outcome> {
    const { random } = client;
    const revision = Math.max(1, this.#knowledge.revision - random.below(3));
    let isOver = false;
    const compaction = this.#call(client, member, calls.compact({ revision })).finally(() => {
      isOver = true;
    });
    for (let reads = 0; reads < READS_BEFORE_COMPACTION && !isOver; reads++) {
      const older = Math.max(1, revision - 1 - random.below(20));
      await this.#call(client, member, calls.range({ key: "k", rangeEnd: "l", revision: older, serializable: true }));
    }
    return await compaction;
  }

  /** Sends keep-alives on a stream of their own. */
  #keepAlive(client: Client, member: number, ids: readonly bigint[], timeoutMs: number): Promise<readonly Outcome[]> {
    const { port, world, history } = this.#deps;
    const open = ids.map((id) => history.invoke(client.number, member, { kind: "leaseKeepAlive", id }));
    const outcomes: Outcome[] = [];
    this.busy++;
    return new Promise((resolve) => {
      const settle = (outcome: Outcome, count = open.length): void => {
        if (open.length === 0) return;
        for (const operation of open.splice(0, count)) {
          history.settle(operation, outcome);
          outcomes.push(outcome);
        }
        if (open.length > 0) return;
        timer.cancel();
        this.busy--;
        stream.close();
        resolve(outcomes);
      };
      const timer = world.schedule(client.owner, timeoutMs, "keep-alive gives up", () => {
        settle({ kind: "unknown", reason: "client: deadline exceeded" });
      });
      const stream = port.stream(
        client.owner,
        member,
        rpcs.LeaseLeaseKeepAlive,
        (answer) => settle(keepAliveOutcomeOf(answer), 1),
        (code, message) => settle(outcomeOfError(code, message)),
      );
      for (const ID of ids) stream.send({ ID });
    });
  }

  async #call(
    client: Client,
    member: number,
    call: Call,
    timeoutMs: number = client.random.pick(TIMEOUTS_MS),
  ): Promise<Outcome> {
    const { history, port, fail } = this.#deps;
    const { knowledge } = client;
    const metadata: Record<string, string> = client.random.chance(0.1) ? { hasleader: "true" } : {};
    const operation = history.invoke(client.number, member, call.recorded);
    this.busy++;
    const result = await port.call(client.owner, member, call.rpc, call.message, { timeoutMs, metadata });
    this.busy--;
    if (result.kind === "error" && result.code === Code.Internal && !STORE_FAULT.test(result.message)) {
      fail("internal error", `${call.rpc.path}: ${result.message}`);
    }
    // No simulated member reaches its quota, so only an alarm causes these errors, before the command has any effect.
    const isAlarmed = result.kind === "error" && isAlarmRefusal(result.message);
    const outcome: Outcome = isAlarmed ? { kind: "refused", reason: result.message } : outcomeOf(call, result);
    if (outcome.kind === "ok") {
      knowledge.revision = Math.max(knowledge.revision, outcome.response.revision);
      if (outcome.response.kind === "leaseGrant") remember(knowledge.leases, outcome.response.id);
    }
    history.settle(operation, outcome);
    return outcome;
  }
}
