/** The supervised members of a round or a situation, with their flags and certificates. */
import { X509Certificate } from "node:crypto";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { createAuthority } from "../support/certificates.ts";
import type { Place } from "./network.ts";
import { Operator } from "./operator.ts";
import type { Program } from "./programs.ts";
import { SupervisedMember, type Tls } from "./supervised-member.ts";

export interface Layout {
  readonly directory: string;
  readonly program: Program;
  readonly tls: Tls;
  /** This many of the last members are replicas. */
  readonly replicas: number;
  /** All members get these flags. */
  readonly flags: readonly string[];
  /** The certificates of all members are also valid for these addresses. */
  readonly sharedAddresses: readonly string[];
}

export class ChaosCluster {
  readonly directory: string;
  readonly members: readonly SupervisedMember[];
  /** The other members are replicas. */
  readonly voters: readonly SupervisedMember[];
  readonly operator = new Operator();
  readonly #layout: Layout;
  readonly #authority = createAuthority();
  /** With this, a client accepts the members' certificates. */
  readonly trust = createSecureContext({ ca: this.#authority.cert });

  /** Each member is down until its first `release`. */
  constructor(layout: Layout, places: readonly Place[]) {
    this.#layout = layout;
    this.directory = layout.directory;
    mkdirSync(join(this.directory, "data"));
    writeFileSync(this.authorityFile, this.#authority.cert);
    writeFileSync(this.#tokenFile, "the-token-of-this-round", { mode: 0o600 });
    this.members = places.map((place, index) => this.createMember(`m${index + 1}`, place, layout.program));
    this.voters = this.members.slice(0, places.length - layout.replicas);
    for (const member of this.members) member.flags = this.flagsOf(member, "new");
  }

  /** The result has a certificate of this cluster, but is not one of `members`. */
  createMember(name: string, place: Place, program: Program): SupervisedMember {
    const { tls } = this.#layout;
    const member = new SupervisedMember(name, place, this.directory, program, tls);
    if (tls.peers || tls.clients) this.issueCertificate(member);
    return member;
  }

  /** The member that was elected last. It may have lost the leadership since. */
  get leader(): SupervisedMember {
    return this.members.reduce((leader, member) => (member.ledTerm > leader.ledTerm ? member : leader));
  }

  others(member: SupervisedMember): SupervisedMember[] {
    return this.members.filter((other) => other !== member);
  }

  /** Without replicas, these are flags that etcd has too. */
  flagsOf(member: SupervisedMember, state: "new" | "existing"): string[] {
    return [...this.#membershipFlags(member, state), ...this.#layout.flags, ...this.#tlsFlags(member)];
  }

  #membershipFlags(member: SupervisedMember, state: "new" | "existing"): string[] {
    if (this.#layout.replicas > 0) {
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

  #tlsFlags(member: SupervisedMember): string[] {
    const { tls } = this.#layout;
    const pem = this.pemFileOf(member);
    const ofClients = [`--cert-file=${pem}`, `--key-file=${pem}`];
    const ofPeers = [
      `--peer-cert-file=${pem}`,
      `--peer-key-file=${pem}`,
      `--peer-trusted-ca-file=${this.authorityFile}`,
    ];
    return [...(tls.clients ? ofClients : []), ...(tls.peers ? ofPeers : [])];
  }

  /** One file has the certificate and its key, so that both change at once. */
  pemFileOf({ name }: SupervisedMember): string {
    return join(this.directory, "data", `${name}.pem`);
  }

  /** Returns the fingerprint of the new certificate. */
  issueCertificate(member: SupervisedMember): string {
    const addresses = [member.place.host, ...this.#layout.sharedAddresses];
    const { cert, key } = this.#authority.issue(member.name, "both", 30, { names: [], addresses });
    const file = this.pemFileOf(member);
    writeFileSync(`${file}.new`, cert + key, { mode: 0o600 });
    renameSync(`${file}.new`, file);
    return new X509Certificate(cert).fingerprint256;
  }

  get authorityFile(): string {
    return join(this.directory, "data", "authority.pem");
  }

  get #tokenFile(): string {
    return join(this.directory, "data", "token");
  }
}
