/** Three members in control groups, and the checks that must hold whatever their clients do. */
import { status } from "@grpc/grpc-js";
import { Bystander, type Delay } from "../support/bystander.ts";
import type { ServiceError } from "../support/client.ts";
import { type Cluster, createCluster, type MemberProcess } from "../support/cluster.ts";
import { ControlGroup } from "../support/control-group.ts";
import { PATIENCE } from "../support/requests.ts";
import { until } from "../support/until.ts";
import { PASSWORD } from "./contents.ts";

const MEMORY_BYTES = 256 << 20;
/** The time for every member to apply an entry. */
const APPLY_MS = 300_000;

export const describeDelay = ({ member, ms, cpuMs }: Delay): string =>
  `${ms} ms at ${member} (${cpuMs} ms of CPU time)`;

export class Stage {
  readonly cluster: Cluster;
  readonly #groups = new Map<MemberProcess, ControlGroup>();
  readonly #onProblem: (text: string) => void;
  #bystander: Bystander | undefined;
  /** The term that the members must have. */
  term = 0;
  revision = 0;

  private constructor(cluster: Cluster, onProblem: (text: string) => void) {
    this.#onProblem = onProblem;
    this.cluster = cluster;
    for (const member of cluster.members) {
      const group = new ControlGroup(MEMORY_BYTES);
      this.#groups.set(cluster.replace(member, group.confine(member)), group);
    }
  }

  /** The members are not started. `onProblem` gets the failures after which a round can continue. */
  static async create(onProblem: (text: string) => void): Promise<Stage> {
    return new Stage(await createCluster(3, ["--bcrypt-cost=4", "--auth-token-ttl=86400"]), onProblem);
  }

  async loginAsRoot(): Promise<void> {
    for (const client of this.cluster.clients) {
      client.logout();
      await client.login("root", PASSWORD);
    }
  }

  /** From now until the next restart, there may be no election, and no renewed lease may expire. */
  async observe(hasAuth: boolean): Promise<void> {
    this.#bystander = await Bystander.start(this.cluster.members, hasAuth ? PASSWORD : undefined);
    this.term = await this.#highestTerm();
  }

  /** Resolves when every member has applied all committed entries. */
  async settle(): Promise<void> {
    const haveApplied = async (): Promise<boolean> => {
      try {
        const reads = await Promise.all(this.cluster.clients.map((client) => client.range({ key: "-" }, APPLY_MS)));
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
    const { longest, failedProbes, lostLeases } = await this.#bystander.report(isLast);
    const term = await this.#highestTerm();
    const problems = [
      ...(term === this.term ? [] : [`there was an election: the term is ${term} instead of ${this.term}`]),
      ...lostLeases.map((name) => `the lease that was renewed through ${name} has expired`),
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
    for (const group of this.#groups.values()) group.remove();
  }

  async #highestTerm(): Promise<number> {
    const statuses = await Promise.all(this.cluster.clients.map((client) => client.status(PATIENCE.timeoutMs)));
    return Math.max(...statuses.map(({ raftTerm }) => raftTerm));
  }
}
