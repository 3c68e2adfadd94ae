/** The members of a run. They have TLS and default settings, and only flags that etcd has too. */
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";
import { createAuthority } from "../../support/certificates.ts";
import { now } from "../events.ts";
import { MemberProcess } from "../member-process.ts";
import type { Place } from "../network.ts";
import { Gateway } from "./gateway.ts";
import { insist } from "./patience.ts";

/** No member advertises this address. */
export const BALANCER_HOST = "10.79.0.1";
/** A member that keeps exiting must not take the CPU from the others. */
const RESTART_MS = 2_000;

export class Cluster {
  readonly directory: string;
  readonly members: readonly MemberProcess[];
  readonly authorityFile: string;
  readonly trust: SecureContext;
  /** When the fault began. */
  faultAt = Infinity;

  constructor(directory: string, command: readonly string[], places: readonly Place[]) {
    const authority = createAuthority();
    const program = { command, isTestBuild: false, canHeal: false };
    const tls = { peers: true, clients: true };
    this.directory = directory;
    this.members = places.map((place, index) => new MemberProcess(`m${index + 1}`, place, directory, program, tls));
    this.authorityFile = join(directory, "data", "authority.pem");
    this.trust = createSecureContext({ ca: authority.cert });
    for (const member of this.members) {
      mkdirSync(member.dataDir, { recursive: true, mode: 0o700 });
      const addresses = [member.place.host, BALANCER_HOST];
      const { cert, key } = authority.issue(member.name, "both", 30, { names: [], addresses });
      const pem = this.pemFileOf(member);
      writeFileSync(pem, cert + key, { mode: 0o600 });
      member.restartMs = RESTART_MS;
      member.flags = [
        `--initial-cluster=${this.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`,
        ...["cert-file", "key-file", "peer-cert-file", "peer-key-file"].map((flag) => `--${flag}=${pem}`),
        `--peer-trusted-ca-file=${this.authorityFile}`,
      ];
    }
    writeFileSync(this.authorityFile, authority.cert);
  }

  /** The member's certificate and key. They are also valid for the balancer. */
  pemFileOf({ dataDir }: MemberProcess): string {
    return `${dataDir}.pem`;
  }

  gatewayOf({ clientUrl }: MemberProcess): Gateway {
    return new Gateway(clientUrl, this.trust);
  }

  /** Waits until the member serves a linearizable read, and returns the header of the response. */
  async headerAt(member: MemberProcess) {
    return (await insist(() => this.gatewayOf(member).call("kv/range", { key: btoa("none") }))).header;
  }

  async leader(): Promise<MemberProcess> {
    for (const member of this.members) {
      const { header, leader } = await this.gatewayOf(member).call("maintenance/status");
      if (leader === header.member_id) return member;
    }
    throw new Error("no member leads");
  }

  async ready(member: MemberProcess): Promise<void> {
    await insist(() => this.gatewayOf(member).page("/readyz"));
  }

  logOf({ name }: MemberProcess): string {
    return readFileSync(join(this.directory, `${name}.log`), "utf8");
  }

  /** Adds a line to run.log, with the time of the members' logs and the time since the fault. */
  note(text: string): void {
    const since = this.faultAt === Infinity ? "before" : `${((now() - this.faultAt) / 1_000).toFixed(1)} s`;
    const line = `${new Date().toISOString()} ${since}: ${text.replaceAll("\n", " ")}\n`;
    appendFileSync(join(this.directory, "run.log"), line);
  }
}
