import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient, ServiceError } from "../../support/client.ts";
import { Cluster, memberAt, type Place, quorate, startAll } from "../../support/cluster.ts";
import { freePorts } from "../../support/ports.ts";
import { joining } from "../../support/reconfigure.ts";
import { until } from "../../support/until.ts";

/** Long enough that a busy machine causes no election. */
const STEADY = ["--election-timeout=3000"];
/** The lowest cost of a hash, and no syncs, so that the many logins and writes take little time. */
const CHEAP = ["--bcrypt-cost=4", "--unsafe-no-fsync"];
const PROGRESS_INTERVAL = "watch-progress-notify-interval=200ms";
/** The term in which the first member leads when the commands begin. */
const TERM = 6;

/**
 * The addresses of the clusters that are compared, which run one after the other. With the same addresses and token,
 * members and cluster have the same ids. With the same leader in the same term, all other fields of a header are the
 * same, too.
 */
export interface Site {
  readonly directory: string;
  readonly founders: readonly Place[];
}

export async function findSite(): Promise<Site> {
  const names = ["m1", "m2", "m3"];
  const ports = await freePorts(2 * names.length);
  const initialMembers = names.map((name, i) => ({
    name,
    client: ports[2 * i] as number,
    peer: ports[2 * i + 1] as number,
  }));
  return { directory: await mkdtemp(join(tmpdir(), "quorate-etcdctl-")), founders: initialMembers };
}

/** One of the two clusters that are compared. */
export class Side {
  readonly cluster: Cluster;
  readonly binary: string;
  readonly #site: Site;
  /** The values of `$name` in the words of a command. */
  readonly words = new Map<string, string>();
  readonly #ids = new Set<string>();
  #leases = 0x1000;
  #addresses = 0;
  #started = 0;
  #isSettled = false;
  /** The member that was added and started last. Its addresses are the only difference between the sides. */
  #place: Place | undefined;

  private constructor(site: Site, binary: string) {
    const flags = [...STEADY, ...CHEAP, `--${binary === quorate ? "" : "experimental-"}${PROGRESS_INTERVAL}`];
    const initial = site.founders.map(({ name, peer }) => `${name}=http://127.0.0.1:${peer}`).join(",");
    const members = site.founders.map((place) => memberAt(site.directory, place, initial, flags, binary));
    this.cluster = new Cluster(members, site.directory);
    this.binary = binary;
    this.#site = site;
  }

  static async start(site: Site, binary = quorate): Promise<Side> {
    await rm(site.directory, { recursive: true, force: true });
    const side = new Side(site, binary);
    try {
      await startAll(side.cluster);
      await side.#lead();
    } catch (error) {
      await side.end();
      throw error;
    }
    return side;
  }

  end(): Promise<void> {
    return this.cluster.destroy();
  }

  get endpoints(): string[] {
    return this.cluster.endpoints.slice(0, this.#site.founders.length);
  }

  get client() {
    return this.cluster.client(this.cluster.member(0));
  }

  /** Transfers the leadership until the first member leads in the required term. */
  async #lead(): Promise<void> {
    const { members } = this.cluster;
    const ids = await Promise.all(
      members.map(async (member) => (await this.cluster.client(member).status()).header?.memberId ?? 0n),
    );
    const { header } = await this.client.status();
    for (const id of [...ids, header?.clusterId ?? 0n]) this.#ids.add(id.toString(16)).add(String(id));
    this.words.set("taken", members[0]?.peerUrl ?? "");
    this.words.set("file", join(this.#site.directory, "snapshot.db"));
    ids.forEach((id, i) => void this.words.set(`m${i + 1}`, id.toString(16)));
    for (;;) {
      const leader = await this.cluster.leader();
      const position = members.indexOf(leader);
      const left = TERM - (await this.cluster.client(leader).status()).raftTerm;
      if (left === 0 && position === 0) return;
      if (left < 1 || (left === 1 && position === 0)) throw new Error(`${this.binary} holds too many elections`);
      const next = left === 1 ? 0 : position === 1 ? 2 : 1;
      await this.cluster.client(leader).unary(rpcs.MaintenanceMoveLeader, { targetID: ids[next] as bigint });
    }
  }

  async revision(): Promise<number> {
    return (await this.client.status()).header?.revision ?? 0;
  }

  async put(...pairs: string[]): Promise<void> {
    for (const pair of pairs) {
      const [key = "", value = ""] = pair.split("=");
      await this.client.put(key, value);
    }
  }

  /** Ends leases that interrupted commands left behind. Otherwise they expire later, and change the revision then. */
  async revokeLeases(): Promise<void> {
    const { leases } = await this.client.unary(rpcs.LeaseLeaseLeases, {});
    for (const { ID } of leases) await this.client.unary(rpcs.LeaseLeaseRevoke, { ID });
  }

  /** Grants a lease with a fixed id, as `$lease`. */
  async lease(): Promise<bigint> {
    const id = BigInt(this.#leases++);
    await this.client.unary(rpcs.LeaseLeaseGrant, { ID: id, TTL: 600 });
    this.words.set("lease", id.toString(16));
    return id;
  }

  /** Waits until membership changes are accepted, which requires connections of some age. */
  async #settle(): Promise<void> {
    if (this.#isSettled) return;
    const peerURLs = [`http://127.0.2.1:${this.#site.founders[0]?.peer}`];
    await until("members may be added", () =>
      this.client.unary(rpcs.ClusterMemberAdd, { peerURLs, isLearner: true }).then(
        () => true,
        (error: ServiceError) => {
          if (!error.details.includes("unhealthy cluster")) throw error;
          return false;
        },
      ),
    );
    this.#isSettled = true;
  }

  /**
   * etcd 3.5 drops a change of the members that arrives before its raft has learned that the last one is applied
   * (etcd-io/etcd#14040). A linearizable read passes through raft, so a change after it is safe.
   */
  async #members() {
    return (await this.client.unary(rpcs.ClusterMemberList, { linearizable: true })).members;
  }

  /** Removes added members, and sets `$new` to an unused address, because ids are never used again. */
  async forgetAdded(): Promise<void> {
    await this.#settle();
    for (const { ID } of await this.#members()) {
      if (this.isKnown(ID.toString(16))) continue;
      await this.client.unary(rpcs.ClusterMemberRemove, { ID });
      await this.#members();
    }
    this.words.set("new", `http://127.0.1.${++this.#addresses}:${this.#site.founders[0]?.peer}`);
  }

  /** Adds a member as `$added`, without a start. Its default address is `$new`. */
  async add(isLearner = true, peerUrl?: string): Promise<void> {
    await this.forgetAdded();
    const peerURLs = [peerUrl ?? this.words.get("new") ?? ""];
    const { member } = await this.client.unary(rpcs.ClusterMemberAdd, { peerURLs, isLearner });
    await this.#members();
    this.words.set("added", (member?.ID ?? 0n).toString(16));
  }

  /** Starts a learner and waits until it has the whole log, as `$added`. */
  async startAdded(): Promise<void> {
    const [client = 0, peer = 0] = await freePorts(2);
    const place = { name: `m${4 + this.#started++}`, client, peer };
    this.#place = place;
    await this.add(true, `http://127.0.0.1:${place.peer}`);
    const all = [...this.#site.founders, place].map(({ name, peer }) => `${name}=http://127.0.0.1:${peer}`).join(",");
    const learner = joining(this.cluster, place, all, { extraFlags: [...STEADY, ...CHEAP], binary: this.binary });
    await this.cluster.ready([learner]);
    const applied = async (client: ApiClient): Promise<number> => (await client.status()).raftAppliedIndex;
    await until("the learner has the log", async () => {
      return (await applied(this.cluster.client(learner))) >= (await applied(this.client));
    });
  }

  /** Replaces the addresses of the member that was added and started. */
  hidePlace(text: string): string {
    if (this.#place === undefined) return text;
    const { client, peer } = this.#place;
    return text.replaceAll(`127.0.0.1:${client}`, "CLIENTS").replaceAll(`127.0.0.1:${peer}`, "PEERS");
  }

  /** Whether this is an id, in hexadecimal or decimal digits, that is the same on both sides. */
  isKnown(id: string): boolean {
    return this.#ids.has(id);
  }
}
