/** Members whose program changes between etcd and Quorate while their data directory stays. */

import { userFlags } from "../oracle/tokens.ts";
import { type Cluster, createCluster, MemberProcess, startAll } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { Certificates, createSecureCluster } from "../support/secure-cluster.ts";
import { Users } from "./users.ts";

export type Program = "etcd" | "Quorate";

/** How a member ends before its program changes. */
export type Ending = "SIGTERM" | "SIGKILL";

/** Snapshots and purged segments, as etcd has them after a longer time. */
const SHORT_LOG = ["--snapshot-count=5000", "--max-wals=2"];
const ADOPT = "--adopt-etcd";

export interface Security {
  /** Authentication is enabled, and clients have an ordinary user. */
  readonly users: boolean;
  /** Members require certificates of each other and of clients. */
  readonly tls: boolean;
}

/** The paths of the programs. */
export interface Binaries {
  readonly etcd: string;
  readonly quorate: string;
}

export class Programs {
  readonly cluster: Cluster;
  readonly users: Users | undefined;
  readonly #etcd: string;
  readonly #quorate: string;
  readonly #certificates: Certificates | undefined;

  private constructor(
    cluster: Cluster,
    { etcd, quorate }: Binaries,
    users: Users | undefined,
    certificates: Certificates | undefined,
  ) {
    this.cluster = cluster;
    this.users = users;
    this.#etcd = etcd;
    this.#quorate = quorate;
    this.#certificates = certificates;
  }

  /** Starts three members of etcd. */
  static async start(binaries: Binaries, { users, tls }: Security): Promise<Programs> {
    const { etcd } = binaries;
    const flags = [...SHORT_LOG, ...(users ? userFlags("signed") : [])];
    const certificates = tls ? new Certificates() : undefined;
    let cluster: Cluster | undefined;
    try {
      cluster = await startAll(
        certificates === undefined
          ? await createCluster(3, flags, etcd)
          : await createSecureCluster(certificates, [etcd, etcd, etcd], flags),
      );
      return new Programs(cluster, binaries, users ? await Users.enable(cluster) : undefined, certificates);
    } catch (error) {
      await cluster?.destroy();
      certificates?.files.remove();
      throw error;
    }
  }

  /** Ends all members and removes their files. */
  async destroy(): Promise<void> {
    await this.cluster.destroy();
    this.#certificates?.files.remove();
  }

  of(member: MemberProcess): Program {
    return member.binary === this.#etcd ? "etcd" : "Quorate";
  }

  /** Ends the member and starts this program on its data. Returns when that serves requests. */
  async change(
    member: MemberProcess,
    to: Program,
    ending: Ending,
    meanwhile: () => Promise<void>,
  ): Promise<MemberProcess> {
    const from = this.of(member);
    await member.kill(ending);
    await meanwhile();
    if (from === "Quorate" && to === "etcd") await this.#returnToEtcd(member);
    const { name, dataDir, clientPort, peerPort } = member;
    const flags = member.flags.filter((flag) => flag !== ADOPT);
    const next =
      to === "etcd"
        ? new MemberProcess(name, dataDir, clientPort, peerPort, flags, this.#etcd)
        : new MemberProcess(name, dataDir, clientPort, peerPort, [...flags, ADOPT], this.#quorate);
    this.cluster.client(member).close();
    this.cluster.exclude(member);
    this.cluster.include(next);
    this.users?.apply(this.cluster.client(next));
    next.start();
    await this.cluster.ready([next]);
    return next;
  }

  async #returnToEtcd({ dataDir, name }: MemberProcess): Promise<void> {
    const { code, stderr } = await run(this.#quorate, ["adopt", "--back", dataDir], { timeoutMs: 600_000 });
    if (code !== 0) throw new Error(`${name} could not be returned to etcd (exit code ${code}): ${stderr}`);
  }
}
