import {
  CompactionRequest,
  HashKVRequest,
  LeaseGrantRequest,
  LeaseLeasesRequest,
  LeaseRevokeRequest,
  LeaseTimeToLiveRequest,
  MemberListRequest,
  RangeRequest,
  StatusRequest,
} from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { unreachable } from "../../raft/assert.ts";
import { Code } from "../../src/api/errors.ts";
import type { Rpc } from "../../src/api/rpc.ts";
import { minTtlSeconds } from "./checkers/model.ts";
import type { History, Outcome, Request, Response } from "./history.ts";
import { Keeper } from "./keeper.ts";
import type { Random } from "./random.ts";
import { type Knowledge, Requests, remember } from "./requests.ts";
import type { ClientPort } from "./sim-rpc.ts";
import { distanceMsOf, OPERATION_KINDS, type OperationKind, type Plan } from "./swarm.ts";
import { TENANTS } from "./user-admin.ts";
import { Watcher } from "./watcher.ts";
import {
  compactRequestOf,
  deleteRangeRequestOf,
  deleteRangeResponseOf,
  headerOf,
  keepAliveOutcomeOf,
  leaseGrantRequestOf,
  membersResponseOf,
  outcomeOfError,
  putRequestOf,
  putResponseOf,
  rangeRequestOf,
  rangeResponseOf,
  txnRequestOf,
  txnResponseOf,
} from "./wire.ts";
import type { Owner, World } from "./world.ts";

/** The member ends after such an error, and run.ts judges whether it had a reason. */
const STORE_FAULT = /the state store \S+ (?:is damaged|failed .*\(simulated\))/;

export interface WorkloadDeps {
  readonly world: World;
  readonly port: ClientPort;
  readonly history: History;
  readonly random: Random;
  /** The numbers of the members that clients know. */
  readonly members: () => readonly number[];
  readonly report: (checker: string, message: string) => void;
}

/** A client on its own machine, with one request at a time. */
export interface Client {
  readonly number: number;
  readonly owner: Owner;
  readonly random: Random;
  readonly requests: Requests;
}

/** A client whose requests a scenario chooses. Each one goes to the member with that number. */
export interface ScriptedClient {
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
  readonly #plan: Plan;
  readonly #deps: WorkloadDeps;
  readonly #knowledge: Knowledge = { revision: 1, leases: [], values: [] };
  readonly #watchers: Watcher[] = [];
  #isStopping = false;
  #busy = 0;

  constructor(plan: Plan, deps: WorkloadDeps) {
    this.#plan = plan;
    this.#deps = deps;
  }

  /** The number of requests in progress. */
  get busy(): number {
    return this.#busy;
  }

  /** The machines of the clients, so that their links can be cut. */
  get clients(): number {
    const { clients, watchers, keepAlives } = this.#plan.workload;
    return clients + watchers + (keepAlives ? 1 : 0);
  }

  start(): void {
    const { clients, watchers, keepAlives, leaseSeconds } = this.#plan.workload;
    let number = 0;
    for (let i = 0; i < clients; i++) this.#go(this.#client(++number), (client) => this.#operate(client));
    for (let i = 0; i < watchers; i++) {
      const watcher = new Watcher(this.#client(++number), this.#knowledge, this.#deps, this.#plan.workload);
      this.#watchers.push(watcher);
      watcher.start();
    }
    const isStopping = (): boolean => this.#isStopping;
    if (keepAlives) new Keeper(this.#client(++number), this.#knowledge, this.#deps, leaseSeconds, isStopping).start();
  }

  /** A run can have one of these. */
  scripted(): ScriptedClient {
    const client = this.#client(300);
    return {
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
  async readAll(member: number, patienceMs: number): Promise<boolean> {
    const client = this.#client(100 + member);
    const until = this.#deps.world.now + patienceMs;
    const request = RangeRequest.create({ key: "\0", rangeEnd: "\0" });
    const recorded = rangeRequestOf(request);
    while (this.#deps.world.now < until) {
      const outcome = await this.#call(
        client,
        member,
        rpcs.KVRange,
        request,
        recorded,
        rangeResponseOf,
        this.#finalTimeoutMs,
      );
      if (outcome.kind === "ok") return true;
      await this.#deps.world.delay(client.owner, RETRY_MS, "retry");
    }
    return false;
  }

  /** Reads with two clients. The second one starts up to `apartMs` later. */
  async readTwice(member: number, patienceMs: number, apartMs: number): Promise<void> {
    const { world, random } = this.#deps;
    const first = this.readAll(member, patienceMs);
    await world.delay(undefined, random.split(`second reader at ${member}`).real(0, apartMs), "second reader");
    await Promise.all([first, this.readAll(member, patienceMs)]);
  }

  /** Writes at a member, until the write is acknowledged or the time is over. */
  async writeOne(member: number, patienceMs: number): Promise<boolean> {
    const client = this.#client(200 + member);
    const until = this.#deps.world.now + patienceMs;
    while (this.#deps.world.now < until) {
      const request = { ...client.requests.put(), lease: 0n, ignoreLease: false, ignoreValue: false };
      const outcome = await this.#call(
        client,
        member,
        rpcs.KVPut,
        request,
        putRequestOf(request),
        putResponseOf,
        this.#finalTimeoutMs,
      );
      if (outcome.kind === "ok") return true;
      await this.#deps.world.delay(client.owner, RETRY_MS, "retry");
    }
    return false;
  }

  /** A read through a follower takes four messages, and may wait as long for the read before it. */
  get #finalTimeoutMs(): number {
    return FINAL_TIMEOUT_MS + 8 * distanceMsOf(this.#plan);
  }

  #client(number: number): Client {
    const random = this.#deps.random.split(`client ${number}`);
    const owner: Owner = { name: `c${number}`, dead: false, heldUntil: 0, user: userOfClient(this.#plan, number) };
    return { number, owner, random, requests: new Requests(this.#plan.workload, random, this.#knowledge, `${number}`) };
  }

  #go(client: Client, work: (client: Client) => Promise<void>): void {
    this.#deps.world.schedule(client.owner, 0, "client", () => void work(client));
  }

  async #operate(client: Client): Promise<void> {
    const { random, owner } = client;
    const { mix, thinkMs } = this.#plan.workload;
    const kinds = OPERATION_KINDS.map((kind) => [mix[kind], kind] as const);
    let member = random.pick(this.#deps.members());
    while (!this.#isStopping) {
      const kind = random.weighted(kinds);
      const outcome = await this.#one(client, member, kind);
      if (outcome.kind === "ok" && MUTATIONS.includes(kind) && random.chance(0.3)) {
        // After an acknowledged write, a read at any member must find it.
        await this.#one(client, random.pick(this.#deps.members()), "range");
      }
      if (outcome.kind === "unknown" || random.chance(0.1)) member = random.pick(this.#deps.members());
      await this.#deps.world.delay(owner, -Math.log(1 - random.fraction()) * thinkMs, "think");
    }
  }

  #one(client: Client, member: number, kind: OperationKind): Promise<Outcome> {
    const { requests, random } = client;
    const knowledge = this.#knowledge;
    const range = (request: RangeRequest): Promise<Outcome> =>
      this.#call(client, member, rpcs.KVRange, request, rangeRequestOf(request), rangeResponseOf);
    switch (kind) {
      case "put": {
        const request = requests.put();
        return this.#call(client, member, rpcs.KVPut, request, putRequestOf(request), putResponseOf);
      }
      case "range":
        return range(requests.readRange("now"));
      case "serializableRange":
        return range(requests.readRange("serializable"));
      case "oldRange":
        return range(requests.readRange("old"));
      case "deleteRange": {
        const request = requests.deleteRange();
        const recorded = deleteRangeRequestOf(request);
        return this.#call(client, member, rpcs.KVDeleteRange, request, recorded, deleteRangeResponseOf);
      }
      case "txn": {
        const request = requests.txn();
        return this.#call(client, member, rpcs.KVTxn, request, txnRequestOf(request), txnResponseOf);
      }
      case "compact":
        return random.chance(0.3) ? this.#compactUnderReads(client, member) : this.#compact(client, member);
      case "leaseGrant": {
        const { leaseSeconds } = this.#plan.workload;
        const ID = random.chance(0.5) ? 0n : BigInt(random.between(1, 1_000));
        const request = LeaseGrantRequest.create({ TTL: random.between(1, leaseSeconds), ID });
        // The log contains the value after it was raised to the minimum (L-1).
        const TTL = Math.max(request.TTL, minTtlSeconds(this.#plan));
        const recorded = leaseGrantRequestOf({ ...request, TTL });
        return this.#call(client, member, rpcs.LeaseLeaseGrant, request, recorded, (response) => {
          remember(knowledge.leases, response.ID);
          return {
            kind: "leaseGrant",
            revision: response.header?.revision ?? 0,
            id: response.ID,
            ttlSeconds: response.TTL,
          };
        });
      }
      case "leaseRevoke": {
        const ID = requests.lease();
        const recorded = { kind: "leaseRevoke", id: ID } as const;
        const request = LeaseRevokeRequest.create({ ID });
        return this.#call(client, member, rpcs.LeaseLeaseRevoke, request, recorded, ({ header }) => ({
          kind: "leaseRevoke",
          revision: header?.revision ?? 0,
        }));
      }
      case "leaseKeepAlive":
        return this.#keepAlive(client, member, [requests.lease()], random.pick(TIMEOUTS_MS)).then(
          ([outcome]) => outcome as Outcome,
        );
      case "leaseTimeToLive": {
        const ID = requests.lease();
        const keys = random.chance(0.5);
        const recorded = { kind: "leaseTimeToLive", id: ID, keys } as const;
        const request = LeaseTimeToLiveRequest.create({ ID, keys });
        return this.#call(client, member, rpcs.LeaseLeaseTimeToLive, request, recorded, (response) => ({
          kind: "leaseTimeToLive",
          revision: response.header?.revision ?? 0,
          ttlSeconds: response.TTL,
          grantedSeconds: response.grantedTTL,
          keys: response.keys,
        }));
      }
      case "leaseLeases": {
        const request = LeaseLeasesRequest.create();
        return this.#call(client, member, rpcs.LeaseLeaseLeases, request, { kind: "leaseLeases" }, (response) => ({
          kind: "leaseLeases",
          revision: response.header?.revision ?? 0,
          ids: response.leases.map(({ ID }) => ID),
        }));
      }
      case "hashKv": {
        const revision = random.chance(0.5) ? 0 : Math.max(0, knowledge.revision - random.below(20));
        const recorded = { kind: "hashKv", revision } as const;
        const request = HashKVRequest.create({ revision });
        return this.#call(client, member, rpcs.MaintenanceHashKV, request, recorded, (response) => ({
          kind: "hashKv",
          revision: response.header?.revision ?? 0,
          hash: response.hash,
          hashRevision: response.hashRevision,
          compactRevision: response.compactRevision,
        }));
      }
      case "status": {
        const request = StatusRequest.create();
        return this.#call(client, member, rpcs.MaintenanceStatus, request, { kind: "status" }, (response) => ({
          kind: "status",
          revision: response.header?.revision ?? 0,
          term: response.raftTerm,
          leader: BigInt.asUintN(64, response.leader),
          commitIndex: response.raftIndex,
          appliedIndex: response.raftAppliedIndex,
        }));
      }
      case "members": {
        const request = MemberListRequest.create({ linearizable: random.chance(0.5) });
        const recorded = { kind: "members", change: "list", linearizable: request.linearizable } as const;
        return this.#call(client, member, rpcs.ClusterMemberList, request, recorded, ({ members }) =>
          membersResponseOf(members),
        );
      }
      default:
        return unreachable(kind);
    }
  }

  #compact(client: Client, member: number, request = client.requests.compact()): Promise<Outcome> {
    return this.#call(client, member, rpcs.KVCompact, request, compactRequestOf(request), ({ header }) => ({
      kind: "compact",
      revision: header?.revision ?? 0,
    }));
  }

  /**
   * Compacts while the same member reads the history that the compaction removes, so that one of the reads is in
   * progress then.
   */
  async #compactUnderReads(client: Client, member: number): Promise<Outcome> {
    const { requests, random } = client;
    const revision = Math.max(1, this.#knowledge.revision - random.below(3));
    let isOver = false;
    const compaction = this.#compact(client, member, CompactionRequest.create({ revision })).finally(() => {
      isOver = true;
    });
    for (let reads = 0; reads < READS_BEFORE_COMPACTION && !isOver; reads++) {
      const request = requests.wholeRange(Math.max(1, revision - 1 - random.below(20)));
      await this.#call(client, member, rpcs.KVRange, request, rangeRequestOf(request), rangeResponseOf);
    }
    return await compaction;
  }

  /** Sends keep-alives on a stream of their own. */
  #keepAlive(client: Client, member: number, ids: readonly bigint[], timeoutMs: number): Promise<readonly Outcome[]> {
    const { port, world, history } = this.#deps;
    const open = ids.map((id) => history.invoke(client.number, member, { kind: "leaseKeepAlive", id }));
    const outcomes: Outcome[] = [];
    this.#busy++;
    return new Promise((resolve) => {
      const settle = (outcome: Outcome, count = open.length): void => {
        if (open.length === 0) return;
        for (const operation of open.splice(0, count)) {
          history.settle(operation, outcome);
          outcomes.push(outcome);
        }
        if (open.length > 0) return;
        timer.cancel();
        this.#busy--;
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

  async #call<Q, A>(
    client: Client,
    member: number,
    rpc: Rpc<Q, A>,
    request: Q,
    recorded: Request,
    read: (response: A) => Response,
    timeoutMs: number = client.random.pick(TIMEOUTS_MS),
  ): Promise<Outcome> {
    const { history, port, report } = this.#deps;
    const metadata: Record<string, string> = client.random.chance(0.1) ? { hasleader: "true" } : {};
    const operation = history.invoke(client.number, member, recorded);
    this.#busy++;
    const result = await port.call(client.owner, member, rpc, request, { timeoutMs, metadata });
    this.#busy--;
    let outcome: Outcome;
    if (result.kind === "ok") {
      const response = read(result.response);
      this.#knowledge.revision = Math.max(this.#knowledge.revision, response.revision);
      outcome = { kind: "ok", response, header: headerOf(result.response) };
    } else {
      if (result.code === Code.Internal && !STORE_FAULT.test(result.message)) {
        report("internal error", `${rpc.path}: ${result.message}`);
      }
      outcome = outcomeOfError(result.code, result.message);
    }
    history.settle(operation, outcome);
    return outcome;
  }
}
