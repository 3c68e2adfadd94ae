import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import { type Client, connect, type Namespace, type Pair } from "../../../src/client/exports.ts";
import type { Cluster } from "../../support/cluster.ts";
import type { Random } from "../../support/random.ts";
import { until } from "../../support/until.ts";
import { Instance } from "./instance.ts";
import type { Secrets } from "./secrets.ts";

export const PERMISSION = { level: "readwrite", range: { prefix: "/greeter/" } } as const;
export const BAD_VALUE = '"a quote is missing';

const byKey = (pairs: readonly Pair<string>[]) => new Map(pairs.map((pair) => [pair.key, { ...pair }]));

/** A cluster with three instances of the example, and the checks of their work. */
export class Deployment {
  readonly cluster: Cluster;
  readonly random: Random;
  readonly secrets: Secrets;
  instances: readonly Instance[] = [];
  readonly db: Client;
  readonly keys: Namespace;
  /** The tokens of the greetings that were checked. */
  readonly tokens = new Set<number>();
  /** The ticks that ran between a snapshot and its restore, and may run once more. */
  lostClaims: readonly string[] = [];
  /** The greetings up to this revision are checked. */
  checkedRevision = 0;
  #changes = 0;

  constructor(cluster: Cluster, secrets: Secrets, random: Random) {
    const { authority, client } = secrets.certificates;
    this.cluster = cluster;
    this.secrets = secrets;
    this.random = random;
    const tls = { ca: authority.cert, cert: client.cert, key: client.key };
    this.db = connect({ endpoints: cluster.endpoints, tls, timeoutMs: 60_000 });
    this.keys = this.db.namespace(PERMISSION.range.prefix);
  }

  /** Enables authentication, and starts the instances. The test's own certificate has the rights of root. */
  async start(): Promise<void> {
    const { cluster, db, random, secrets } = this;
    for (const admin of ["root", secrets.certificates.client.name]) {
      await db.access.addUser(admin);
      await db.access.giveRole(admin, "root");
    }
    await db.access.addUser("greeter", secrets.password);
    await db.access.addRole("greeter");
    await db.access.allow("greeter", PERMISSION);
    await db.access.giveRole("greeter", "greeter");
    await db.access.enable();
    // Two instances compete for each tick, and the third comes many ticks later.
    const clockOffsets = { a: 0, b: random.below(100), c: -5_000 - random.below(10_000) };
    this.instances = Object.entries(clockOffsets).map(
      ([name, ms]) => new Instance(cluster.directory, name, cluster.endpoints, secrets.file, ms),
    );
  }

  get ticks(): string[] {
    return this.instances.flatMap(({ ticks }) => ticks);
  }

  /** Fails at once if an instance has exited. */
  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return until(what, () => {
      for (const instance of this.instances) instance.assertRunning();
      return condition();
    });
  }

  /** Returns the key that leads, at present or at a revision. */
  async leader(at: { revision?: number } = {}): Promise<Pair<string> | undefined> {
    const { pairs } = await this.keys.getAll({ prefix: "leader/" }, at);
    return [...pairs].sort((a, b) => a.createRevision - b.createRevision)[0];
  }

  /** Adds, deletes and changes a setting. Waits until a leader uses the new greeting, and another tick has run. */
  async expectProgress(): Promise<void> {
    const ticks = this.ticks.length;
    const greeting = `greeting ${++this.#changes}`;
    await this.keys.put(`settings/${this.#changes}`, JSON.stringify("on"), { repeat: true });
    await this.keys.delete(`settings/${this.#changes - 1}`, { repeat: true });
    await this.keys.put("settings/greeting", JSON.stringify(greeting), { repeat: true });
    const hasGreeted = ({ lines }: Instance) => lines.some((line) => line.startsWith(`${greeting} from`));
    await this.until(`a leader writes ${greeting}`, () => this.instances.some(hasGreeted));
    await this.until("a tick runs", () => this.ticks.length > ticks);
  }

  async expectEqualCopies(): Promise<void> {
    for (const instance of this.instances) instance.pairs = [];
    await this.until("all instances are registered, campaign, and have copies that equal the cluster", async () => {
      if (this.instances.some(({ pairs }) => pairs.length === 0)) return false;
      const { pairs } = await this.keys.getAll({ prefix: "" });
      const under = (prefix: string) => pairs.filter(({ key }) => key.startsWith(prefix));
      const settings = under("settings/")
        .filter(({ value }) => value !== BAD_VALUE)
        .map((pair) => ({ ...pair, value: JSON.parse(pair.value) }));
      const wanted = byKey([...under("instances/"), ...settings]);
      return this.instances.every(
        ({ name, address, pairs: copied }) =>
          wanted.get(`instances/${name}`)?.value === address &&
          under("leader/").some(({ value }) => value === name) &&
          isDeepStrictEqual(byKey(copied), wanted),
      );
    });
  }

  /** Walks back through the history. Each greeting must come from the instance and the token that led at its revision. */
  async expectOnlyLeadersWrote(): Promise<void> {
    let greeting = await this.keys.get("greeting");
    const newest = greeting?.modRevision ?? 0;
    while (greeting !== undefined && greeting.modRevision > this.checkedRevision) {
      const leader = await this.leader({ revision: greeting.modRevision });
      expect(greeting.value.split(" from ")[1]).toBe(`${leader?.value} with token ${leader?.createRevision}`);
      this.tokens.add(Number(leader?.createRevision));
      greeting = await this.keys.get("greeting", { revision: greeting.modRevision - 1 });
    }
    this.checkedRevision = newest;
  }

  expectNoRepeatedTick(): void {
    const runs = this.ticks;
    for (const tick of this.lostClaims) runs.splice(runs.indexOf(tick), 1);
    expect(runs.filter((tick, place) => runs.indexOf(tick) !== place)).toEqual([]);
  }

  close(): void {
    for (const { child } of this.instances) child.kill("SIGKILL");
    this.db.close();
  }
}
