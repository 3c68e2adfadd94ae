/** Three members in control groups, and the checks that must hold whatever their clients do. */
import { type ChildProcess, fork } from "node:child_process";
import { status } from "@grpc/grpc-js";
import { Bystander, type BystanderPlan, type Delay } from "../support/bystander.ts";
import type { ApiClient, ServiceError } from "../support/client.ts";
import { type Cluster, createCluster, type MemberProcess } from "../support/cluster.ts";
import { ControlGroup } from "../support/control-group.ts";
import { createRelayedCluster } from "../support/distant-cluster.ts";
import { PATIENCE } from "../support/requests.ts";
import { until } from "../support/until.ts";
import { PASSWORD } from "./contents.ts";
import type { Condition } from "./plan.ts";

const SMALL_BUDGET_BYTES = 256 * 2 ** 20;
const LARGE_BUDGET_BYTES = 2 * 2 ** 30;
const ROUND_TRIP_MS = 80;
/** The members also extend each lease to one and a half election timeouts. */
const PATIENT = "--election-timeout=5000";
const FLAGS = ["--bcrypt-cost=4", "--auth-token-ttl=86400"];
/** The time for every member to apply an entry. */
const APPLY_MS = 300_000;

export const describeDelay = ({ member, ms, cpuMs }: Delay): string =>
  `${ms} ms at ${member} (${cpuMs} ms of CPU time)`;

export class Stage {
  readonly cluster: Cluster;
  readonly memoryBytes: number;
  /** The token of root at each member, if there is authentication. */
  readonly rootTokens = new Map<MemberProcess, string>();
  readonly #relays: ChildProcess | undefined;
  readonly #groups = new Map<MemberProcess, ControlGroup>();
  readonly #onProblem: (text: string) => void;
  #away: MemberProcess | undefined;
  #bystander: Bystander | undefined;
  /** The term that the members must have. */
  term = 0;
  revision = 0;

  private constructor(cluster: Cluster, memoryBytes: number, onProblem: (text: string) => void, relays?: ChildProcess) {
    this.memoryBytes = memoryBytes;
    this.#relays = relays;
    this.#onProblem = onProblem;
    this.cluster = cluster;
    for (const member of cluster.members) {
      const group = new ControlGroup(memoryBytes);
      this.#groups.set(cluster.replace(member, group.confine(member)), group);
    }
  }

  /** The members are not started. `onProblem` gets the failures after which a round can continue. */
  static async create(
    conditions: readonly Condition[],
    isPatient: boolean,
    onProblem: (text: string) => void,
  ): Promise<Stage> {
    const flags = isPatient ? [...FLAGS, PATIENT] : FLAGS;
    const memoryBytes = conditions.includes("large-budget") ? LARGE_BUDGET_BYTES : SMALL_BUDGET_BYTES;
    if (!conditions.includes("distance")) return new Stage(await createCluster(3, flags), memoryBytes, onProblem);
    const { cluster, routes } = await createRelayedCluster(flags);
    const program = new URL("relay-process.ts", import.meta.url);
    const relays = fork(program, [JSON.stringify(routes)], { execArgv: ["--import=tsx"] });
    return new Stage(cluster, memoryBytes, onProblem, relays);
  }

  /** Distant members have no delay until this call, so that they are filled quickly. */
  moveApart(): void {
    this.#relays?.send(ROUND_TRIP_MS / 2);
  }

  /** The members that must be running. */
  get #members(): MemberProcess[] {
    return this.cluster.members.filter((member) => member !== this.#away);
  }

  get #clients(): ApiClient[] {
    return this.#members.map((member) => this.cluster.client(member));
  }

  /** Ends a follower. Must be called before `observe`. */
  async sendAway(signal: NodeJS.Signals): Promise<void> {
    this.#away = await this.cluster.follower();
    await this.#away.kill(signal);
  }

  /** Starts that follower again, and returns its name. */
  async bringBack(hasAuth: boolean): Promise<string> {
    const member = this.#away;
    if (member === undefined) throw new Error("no member is away");
    member.start();
    await member.ready(APPLY_MS);
    await this.cluster.client(member).connected();
    this.#away = undefined;
    if (hasAuth) await this.loginAsRoot();
    return member.name;
  }

  async loginAsRoot(): Promise<void> {
    for (const member of this.#members) {
      const client = this.cluster.client(member);
      client.logout();
      this.rootTokens.set(member, await client.login("root", PASSWORD));
    }
  }

  /** From now until the next restart, there may be no election, and no renewed lease may expire. */
  async observe(hasAuth: boolean, stream: BystanderPlan["stream"]): Promise<void> {
    this.#bystander = await Bystander.start(this.#members, hasAuth ? PASSWORD : undefined, stream);
    this.term = await this.#highestTerm();
  }

  /** Resolves when every member has applied all committed entries. */
  async settle(): Promise<void> {
    const haveApplied = async (): Promise<boolean> => {
      try {
        const reads = await Promise.all(this.#clients.map((client) => client.range({ key: "-" }, APPLY_MS)));
        this.revision = Math.max(...reads.map(({ header }) => header?.revision ?? 0));
        return true;
      } catch (error) {
        if ((error as ServiceError).code !== status.UNAVAILABLE || this.deaths().length > 0) throw error;
        return false;
      }
    };
    await until("every member answers a linearizable read", haveApplied, APPLY_MS);
  }

  /** Reports what other clients have suffered since the last call. Returns the slowest answer of /livez. */
  async check(isLast = false): Promise<Delay> {
    if (this.#bystander === undefined) throw new Error("the members are not observed");
    const { longest, failedProbes, lostLeases, lostOnStream } = await this.#bystander.report(isLast);
    const term = await this.#highestTerm();
    const problems = [
      ...(term === this.term ? [] : [`there was an election: the term is ${term} instead of ${this.term}`]),
      ...lostLeases.map((name) => `the lease that was renewed through ${name} has expired`),
      ...(lostOnStream === 0 ? [] : [`${lostOnStream} leases that were renewed on one stream have expired`]),
      ...failedProbes.map((text) => `/livez has failed at ${text}`),
    ];
    const reasons = () =>
      this.cluster.members.flatMap(({ log }) => log.match(/gives up the leadership because [^"]*/g) ?? []);
    if (term !== this.term) problems.push(...reasons().map((reason) => `a leader ${reason}`));
    if (problems.length > 0) this.#onProblem(`${problems.join("; ")}; /livez took up to ${describeDelay(longest)}`);
    this.term = term;
    return longest;
  }

  /** Kills all members and starts them again. All must have the same hash before and after. */
  async restart(hasAuth: boolean): Promise<void> {
    const { cluster, revision } = this;
    const hashes = () => Promise.all(cluster.clients.map(async (client) => (await client.hashKv(revision)).hash));
    const before = await hashes();
    await this.check(true);
    await this.#bystander?.stop();
    await cluster.restart();
    if (hasAuth) await this.loginAsRoot();
    await this.settle();
    const after = await hashes();
    if (new Set([...before, ...after]).size > 1)
      throw new Error(`the hashes at revision ${revision} differ: ${before} before the restart, and ${after} after it`);
  }

  deaths(): string[] {
    return [...this.#groups].flatMap(([{ name, crashed }, { kills }]) => {
      if (kills > 0) return `${name} has exceeded its memory, and the kernel has killed it`;
      return crashed ? `${name} has ended` : [];
    });
  }

  /** The memory of the largest member. */
  get usedMib(): number {
    return Math.max(...[...this.#groups.values()].map(({ anonymousBytes }) => anonymousBytes >> 20));
  }

  async destroy(): Promise<void> {
    await this.#bystander?.stop();
    await this.cluster.destroy();
    this.#relays?.kill("SIGKILL");
    for (const group of this.#groups.values()) group.remove();
  }

  async #highestTerm(): Promise<number> {
    const statuses = await Promise.all(this.#clients.map((client) => client.status(PATIENCE.timeoutMs)));
    return Math.max(...statuses.map(({ raftTerm }) => raftTerm));
  }
}
