/** The members of a round, with their settings and certificates. */
import { X509Certificate } from "node:crypto";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createAuthority } from "../support/certificates.ts";
import { MemberProcess } from "./member-process.ts";
import { loopbackPlaces, namespacePlaces, type Place } from "./network.ts";
import { Operator } from "./operator.ts";
import type { Plan, Settings } from "./plan.ts";

export class ChaosCluster {
  readonly settings: Settings;
  readonly members: readonly MemberProcess[];
  /** The other members are replicas. */
  readonly voters: readonly MemberProcess[];
  /** It belongs to the cluster only during a membership change. Clients do not use it. */
  readonly spare: MemberProcess;
  readonly operator = new Operator();
  readonly #plan: Plan;
  readonly #authority = createAuthority();

  private constructor(settings: Settings, plan: Plan, places: readonly Place[]) {
    this.settings = settings;
    this.#plan = plan;
    const { directory, program, released } = settings;
    const first = (plan.startsReleased && released) || program;
    const all = places.map(
      (place, index) =>
        new MemberProcess(`m${index + 1}`, place, directory, first, { peers: plan.hasPeerTls, clients: false }),
    );
    this.members = all.slice(0, -1);
    this.voters = all.slice(0, plan.members);
    this.spare = all.at(-1) as MemberProcess;
    this.spare.program = program;
    mkdirSync(join(directory, "data"));
    writeFileSync(this.#authorityFile, this.#authority.cert);
    writeFileSync(this.#tokenFile, "the-token-of-this-round", { mode: 0o600 });
    if (plan.hasPeerTls) for (const member of all) this.issueCertificate(member);
  }

  static async start(settings: Settings, plan: Plan): Promise<ChaosCluster> {
    const placesFor = settings.features.includes("namespaces") ? namespacePlaces : loopbackPlaces;
    const cluster = new ChaosCluster(settings, plan, await placesFor(plan.members + settings.replicas + 1));
    for (const member of cluster.members) {
      member.flags = cluster.flagsOf(member, "new");
      member.release();
    }
    return cluster;
  }

  /** The member that was elected last. It may have lost the leadership since. */
  get leader(): MemberProcess {
    return this.members.reduce((leader, member) => (member.ledTerm > leader.ledTerm ? member : leader));
  }

  others(member: MemberProcess): MemberProcess[] {
    return this.members.filter((other) => other !== member);
  }

  flagsOf(member: MemberProcess, state: "new" | "existing"): string[] {
    const pem = this.pemFileOf(member);
    const tls = [`--peer-cert-file=${pem}`, `--peer-key-file=${pem}`, `--peer-trusted-ca-file=${this.#authorityFile}`];
    return [...this.#membershipFlags(member, state), ...this.#plan.flags, ...(this.#plan.hasPeerTls ? tls : [])];
  }

  #membershipFlags(member: MemberProcess, state: "new" | "existing"): string[] {
    if (this.settings.replicas > 0) {
      return [
        `--join=${this.voters.map(({ peerUrl }) => peerUrl)}`,
        `--join-token-file=${this.#tokenFile}`,
        `--replica=${!this.voters.includes(member)}`,
      ];
    }
    const all = [...new Set([...this.members, member])];
    return [
      `--initial-cluster=${all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",")}`,
      `--initial-cluster-state=${state}`,
    ];
  }

  /** One file has the certificate and its key, so that both change at once. */
  pemFileOf({ name }: MemberProcess): string {
    return join(this.settings.directory, "data", `${name}.pem`);
  }

  /** Returns the fingerprint of the new certificate. */
  issueCertificate(member: MemberProcess): string {
    const { cert, key } = this.#authority.issue(member.name, "both", 30, { names: [], addresses: [member.place.host] });
    const file = this.pemFileOf(member);
    writeFileSync(`${file}.new`, cert + key, { mode: 0o600 });
    renameSync(`${file}.new`, file);
    return new X509Certificate(cert).fingerprint256;
  }

  get #tokenFile(): string {
    return join(this.settings.directory, "data", "token");
  }

  get #authorityFile(): string {
    return join(this.settings.directory, "data", "authority.pem");
  }
}
