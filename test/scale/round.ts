/** One round: fills a cluster, restarts it, sends all requests of the plan, and restarts it again. */
import {
  type AlarmRequest,
  AlarmRequestAlarmAction,
  type MemberAddResponse,
} from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { type CampaignResponse, LeaderKey } from "../../proto/generated/v3electionpb.ts";
import type { LockResponse } from "../../proto/generated/v3lockpb.ts";
import { ApiClient } from "../support/client.ts";
import type { MemberProcess } from "../support/cluster.ts";
import type { MethodName } from "../support/every-method.ts";
import { freePorts } from "../support/ports.ts";
import { connectQuickly } from "../support/quick-client/calls.ts";
import { createRandom, type Random } from "../support/random.ts";
import { enableAuth, memberIdOf, PATIENCE } from "../support/requests.ts";
import { DELETED_KEYS, HOT_KEY, KEYS, LARGE_LEASE, LONG_TTL, OTHER_LEASE, PASSWORD, USER } from "./contents.ts";
import { CROWD_SHAPES, Crowd } from "./crowd.ts";
import { overlap } from "./overlap.ts";
import type { Plan, ShapeName, Step } from "./plan.ts";
import { type Known, REQUESTS } from "./requests.ts";
import { describe, type Outcome, send } from "./send.ts";
import { describeDelay, type Stage } from "./stage.ts";
import { fill, putKeys, quotaShareOf, STORED_SHAPES, TINY_WRITES, type Writer } from "./stored-shapes.ts";

/** The rest of the memory quota is for the requests. Under the alarm NOSPACE, most writes would do nothing. */
const QUOTA_SHARE = 0.9;
/** Filling the large budget would take minutes. It ends after this time, if it has more than the small budget can hold. */
const LARGE_FILL = { ms: 20_000, leastShare: 0.1 };
const WHOLE_FILL = { ms: Infinity, leastShare: QUOTA_SHARE };
const STREAM_LEASES = 2_000;
const DENIED = /permission denied|user name is empty|invalid auth token|user name not found/;
const READ_WRITE = 2;
/** Without --verbose, only slower steps are printed. */
const NOTABLE_MS = 3_000;

export interface RoundOptions {
  /** The part of its limit that each shape reaches. */
  readonly size: number;
  /** The members have a long election timeout, so that a busy machine causes no election. */
  readonly isPatient: boolean;
  readonly isVerbose: boolean;
}

export class Round {
  readonly #plan: Plan;
  readonly #stage: Stage;
  readonly #options: RoundOptions;
  readonly #random: Random;
  readonly #crowd = new Crowd();
  readonly #known: Known = {
    memberIds: [],
    addedId: 1n,
    addedUrl: "",
    leaderKey: LeaderKey.create({ key: "-" }),
    lockKey: "-",
  };
  #keys = 0;
  #userToken: string | undefined;
  #served = 0;
  #worst = { ms: -1, text: "" };
  /** For the report of a failure. */
  activity = "the start";

  constructor(plan: Plan, stage: Stage, options: RoundOptions) {
    this.#plan = plan;
    this.#random = createRandom(~plan.seed);
    this.#stage = stage;
    this.#options = options;
  }

  /** Rejects at the first failure after which it cannot continue. */
  async run(): Promise<void> {
    const { hasAuth, conditions, steps } = this.#plan;
    const stage = this.#stage;
    try {
      await this.#found();
      if (conditions.includes("absence")) await stage.sendAway(this.#random.pick(["SIGTERM", "SIGKILL"]));
      await this.#observe();
      await this.#fill();
      stage.moveApart();
      if (conditions.includes("absence"))
        await this.#checked("the return of a follower", true, () => stage.bringBack(hasAuth));
      this.activity = "the restart with the full state";
      await stage.restart(hasAuth);
      await this.#observe();
      await this.#gather();
      const firstRemoval = steps.find(({ destroys }) => destroys);
      for (const [i, step] of steps.entries()) {
        if (step === firstRemoval && conditions.includes("overlap")) await this.#overlap();
        await this.#request(step, i + 1);
      }
      await this.#checked("the end of all watches", false, async () => {
        this.#crowd.leave();
        return `${this.#crowd.brokenConnections} connections had broken`;
      });
      this.activity = "the restart after all requests";
      await stage.restart(hasAuth);
      console.log(`  ${this.#served} of ${steps.length} requests were served without an error`);
      if (2 * this.#served < steps.length) throw new Error("most requests were refused, so the round proves little");
    } finally {
      this.#crowd.leave();
      if (this.#worst.ms >= 0) console.log(`  slowest /livez: ${this.#worst.text}`);
    }
  }

  async #found(): Promise<void> {
    const { cluster } = this.#stage;
    await cluster.start();
    this.#known.memberIds = await Promise.all(cluster.clients.map(memberIdOf));
    this.#known.addedUrl = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    const client = cluster.client();
    for (const ID of [LARGE_LEASE, OTHER_LEASE]) await client.unary(rpcs.LeaseLeaseGrant, { ID, TTL: LONG_TTL });
    await putKeys(client, 0);
    await client.unary(rpcs.AuthRoleAdd, { name: USER });
    await client.unary(rpcs.AuthRoleGrantPermission, { name: USER, perm: { permType: READ_WRITE, ...KEYS } });
    await client.unary(rpcs.AuthUserAdd, { name: USER, password: PASSWORD }, PATIENCE);
    await client.unary(rpcs.AuthUserGrantRole, { user: USER, role: USER });
    if (!this.#plan.hasAuth) return;
    await enableAuth(client, PASSWORD);
    await this.#stage.loginAsRoot();
  }

  #planned<Shape>(shapes: Record<string, Shape>): [string, Shape][] {
    return Object.entries(shapes).filter(([name]) => this.#plan.shapes.includes(name as ShapeName));
  }

  async #observe(): Promise<void> {
    const { cluster } = this.#stage;
    const role = this.#random.pick(["leader", "follower"] as const);
    const { name, endpoint } = await cluster[role]();
    const leases = Math.ceil(STREAM_LEASES * this.#options.size);
    await this.#stage.observe(this.#plan.hasAuth, { endpoint, leases });
    console.log(`  ${leases} leases are renewed on one stream to the ${role} ${name}`);
  }

  async #fill(): Promise<void> {
    const { cluster, rootTokens } = this.#stage;
    const member = await cluster.leader();
    const client = cluster.client(member);
    const connection = await connectQuickly(member.endpoint, rootTokens.get(member));
    await this.#write({ member, client, connection }).finally(() => connection.close());
    await this.#checked("the last delete of the shapes", false, async () => {
      const { deleted } = await client.unary(rpcs.KVDeleteRange, DELETED_KEYS, PATIENCE);
      return `${deleted} keys`;
    });
    this.#keys = (await client.range({ ...KEYS, countOnly: true }, PATIENCE.timeoutMs)).count;
    console.log(`  ${this.#keys} keys at revision ${this.#stage.revision}`);
  }

  /** The shapes divide the memory quota that the tiny writes leave. */
  async #write(writer: Writer): Promise<void> {
    const { conditions } = this.#plan;
    const { size } = this.#options;
    if (conditions.includes("absence")) {
      const goal = { quotaShare: QUOTA_SHARE, size, ...WHOLE_FILL };
      await this.#checked("the tiny writes while a follower is away", true, () => fill(TINY_WRITES, writer, goal));
    }
    const shapes = this.#planned(STORED_SHAPES);
    const used = await quotaShareOf(writer.member);
    const { ms, leastShare } = conditions.includes("large-budget") ? LARGE_FILL : WHOLE_FILL;
    for (const [i, [name, shape]] of shapes.entries()) {
      const partOf = (share: number): number => used + ((size * share - used) * (i + 1)) / shapes.length;
      const goal = { quotaShare: partOf(QUOTA_SHARE), leastShare: partOf(leastShare), size, ms: ms / shapes.length };
      await this.#checked(`the shape ${name}`, true, () => fill(shape, writer, goal));
    }
  }

  async #overlap(): Promise<void> {
    const { cluster, revision, rootTokens } = this.#stage;
    const leader = await cluster.leader();
    const draw = { random: this.#random, keys: this.#keys, revision };
    const target = { endpoint: leader.endpoint, token: rootTokens.get(leader) };
    await this.#checked("the overlap of long work", true, () => overlap(draw, target, this.#options.size));
    this.#keys >>= 1;
  }

  /** The crowd is at the leader, where a stall does the most harm. */
  async #gather(): Promise<void> {
    const { cluster } = this.#stage;
    const leader = await cluster.leader();
    if (this.#plan.hasAuth) {
      const login = { name: USER, password: PASSWORD };
      this.#userToken = (await cluster.client(leader).unary(rpcs.AuthAuthenticate, login, PATIENCE)).token;
    }
    const shapes = this.#planned(CROWD_SHAPES);
    for (const [name, shape] of shapes) {
      const most = (shape.most(this.#stage.memoryBytes) * this.#options.size) / shapes.length;
      await this.#checked(`the shape ${name}`, true, () =>
        this.#crowd.gather(shape, leader.endpoint, this.#userToken, most),
      );
    }
    if (!this.#plan.shapes.includes("hot-key")) return;
    const put = async () => (await send(cluster.client(leader), "KVPut", { key: HOT_KEY })).text;
    await this.#checked("a put of the hot key", true, put);
  }

  /** With authentication, a request may first come without a login or from the user. If that is denied, root sends it. */
  async #request({ method, destroys, seed }: Step, number: number): Promise<void> {
    const { cluster, revision } = this.#stage;
    const random = createRandom(seed);
    const leader = await cluster.leader();
    const isAtLeader = random.chance(0.7) || method === "MaintenanceMoveLeader";
    const member = random.pick(isAtLeader ? [leader] : cluster.others(leader));
    const callers = random.pick([["root"], [USER, "root"], ["a stranger", USER, "root"]]);
    const request = REQUESTS[method]({ ...this.#known, random, keys: this.#keys, revision, destroys });
    const place = `${isAtLeader ? "the leader" : "the follower"} ${member.name}`;
    for (const caller of this.#plan.hasAuth ? callers : ["a client"]) {
      const text = await this.#checked(
        `request ${number} of ${caller} to ${place}, ${method} ${describe(request)}`,
        false,
        async () => {
          const { text, response } = await this.#sendAs(caller, member, method, request);
          if (response !== undefined) await this.#follow(method, request, response, leader);
          return text;
        },
      );
      if (text === "ok") this.#served++;
      if (!DENIED.test(text)) return;
    }
  }

  async #sendAs(caller: string, member: MemberProcess, method: MethodName, request: object): Promise<Outcome> {
    if (caller === "root" || !this.#plan.hasAuth) return send(this.#stage.cluster.client(member), method, request);
    const client = new ApiClient(member.endpoint);
    if (caller === USER && this.#userToken !== undefined) client.useToken(this.#userToken);
    return send(client, method, request).finally(() => client.close());
  }

  /** Remembers what later requests need, and undoes what would make the members refuse them. */
  async #follow(method: MethodName, request: object, response: object, leader: MemberProcess): Promise<void> {
    const [stage, known] = [this.#stage, this.#known];
    if (method === "ClusterMemberAdd") known.addedId = (response as MemberAddResponse).member?.ID ?? known.addedId;
    if (method === "ElectionCampaign") known.leaderKey = (response as CampaignResponse).leader ?? known.leaderKey;
    if (method === "LockLock") known.lockKey = (response as LockResponse).key;
    if (method === "AuthAuthEnable") await stage.loginAsRoot();
    if (method === "MaintenanceMoveLeader" && (await stage.cluster.leader()) !== leader) {
      // The leadership returns to the crowd. These two elections are wanted.
      const targetID = await memberIdOf(stage.cluster.client(leader));
      await stage.cluster
        .client(await stage.cluster.leader())
        .unary(rpcs.MaintenanceMoveLeader, { targetID }, PATIENCE);
      stage.term += 2;
    }
    if (method === "MaintenanceAlarm" && (request as AlarmRequest).action === AlarmRequestAlarmAction.ACTIVATE) {
      const disarm = { ...request, action: AlarmRequestAlarmAction.DEACTIVATE };
      for (const client of stage.cluster.clients) await client.unary(rpcs.MaintenanceAlarm, disarm, PATIENCE);
    }
  }

  /** Does the work, waits for all members, and checks them. Returns the result of the work. */
  async #checked(activity: string, isPrinted: boolean, work: () => Promise<string>): Promise<string> {
    this.activity = activity;
    const startedAt = performance.now();
    const result = await work().catch(async (error: Error) => {
      // An election explains most errors of a request.
      await this.#stage
        .check()
        .catch(({ message }: Error) => Promise.reject(new Error(`${error.message}\n${message}`)));
      throw error;
    });
    await this.#stage.settle();
    const delay = await this.#stage.check();
    if (delay.ms > this.#worst.ms) this.#worst = { ms: delay.ms, text: `${describeDelay(delay)}, during ${activity}` };
    const ms = performance.now() - startedAt;
    if (isPrinted || this.#options.isVerbose || ms > NOTABLE_MS) {
      const figures = `${(ms / 1_000).toFixed(1)} s, ${this.#stage.usedMib} MiB`;
      console.log(`  ${activity}: ${result}; ${figures}${delay.ms > 0 ? `, /livez ${describeDelay(delay)}` : ""}`);
    }
    return result;
  }
}
