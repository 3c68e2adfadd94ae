import { Etcd3, type IOptions } from "etcd3";
import type { Cluster, MemberProcess } from "../../support/cluster.ts";
import { memberIdOf } from "../../support/requests.ts";

/** A feature of the package, and a test that it works. */
export interface Feature {
  readonly name: string;
  readonly shown: string;
  run(stage: Stage): Promise<void>;
}

/** Provides the same cluster of three members to one feature after the other. */
export class Stage {
  readonly cluster: Cluster;
  readonly #members: ReadonlyMap<string, MemberProcess>;
  readonly #clients: Etcd3[] = [];

  private constructor(cluster: Cluster, members: ReadonlyMap<string, MemberProcess>) {
    this.cluster = cluster;
    this.#members = members;
  }

  static async of(cluster: Cluster): Promise<Stage> {
    const ids = await Promise.all(cluster.clients.map(memberIdOf));
    return new Stage(cluster, new Map(ids.map((id, i) => [String(id), cluster.member(i)])));
  }

  /** Creates a client of the package, which is closed at the end of the feature. */
  connect(hosts: readonly string[] = this.cluster.endpoints, options: Partial<IOptions> = {}): Etcd3 {
    const client = new Etcd3({ ...options, hosts: [...hosts] });
    this.#clients.push(client);
    return client;
  }

  /** The member that sent this response. */
  memberOf({ member_id }: { readonly member_id: string }): MemberProcess {
    const member = this.#members.get(member_id);
    if (member === undefined) throw new Error(`no member has the id ${member_id}`);
    return member;
  }

  /** Closes the clients and restarts the members that were killed. */
  async clear(): Promise<void> {
    for (const client of this.#clients.splice(0)) client.close();
    await this.cluster.start(this.cluster.members.filter(({ running }) => !running));
    await this.cluster.leader();
  }
}
