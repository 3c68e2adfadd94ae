import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { must } from "../../../../raft/assert.ts";
import { type Client, connect } from "../../../../src/client/exports.ts";
import { Cluster, freePlaces, MemberProcess, quorate } from "../../../support/cluster.ts";
import { directoryForTest, forTest } from "../../../support/fixtures.ts";
import { type Metrics, metricsOf } from "../../../support/metrics.ts";
import { freePort } from "../../../support/ports.ts";
import { Certificates, credentialsIn } from "../../../support/secure-cluster.ts";

export const VOTERS = ["m1", "m2", "m3"] as const;
/** The keys of the user `app`, and of the user that the client certificate names. */
export const APP = "app/";
export const TOKEN_SECONDS = 3;
const PASSWORD = "a-password-of-this-test";

/** What a member keeps on purpose must reach its limit during the warm-up, or expire during a rest. */
const SMALL_LIMITS = [
  `--auth-token-ttl=${TOKEN_SECONDS}`,
  "--snapshot-catchup-entries=100",
  "--wal-segment-bytes=100000",
  "--archive-interval=1s",
];

/** Three voters and a replica with mutual TLS, users, an archive and audit logs. They end with the current test. */
export class Site {
  readonly #certificates = new Certificates();
  readonly #metricsEndpoints = new Map<MemberProcess, string>();
  readonly cluster = forTest(new Cluster([], directoryForTest(), credentialsIn(this.#certificates.files.directory)));
  readonly tls = {
    ca: this.#certificates.authority.cert,
    cert: this.#certificates.client.cert,
    key: this.#certificates.client.key,
  };

  async start(): Promise<void> {
    onTestFinished(() => this.#certificates.files.remove());
    const { directory } = this.cluster;
    const places = await freePlaces(VOTERS.length + 1);
    const initialMembers = places.slice(0, VOTERS.length);
    const passwordFile = this.#certificates.files.text("password", PASSWORD);
    mkdirSync(join(directory, "archive"));
    for (const place of places) {
      const { name, client, peer } = place;
      const dataDir = join(directory, name);
      const metricsEndpoint = `127.0.0.1:${await freePort()}`;
      const flags = [
        `--name=${name}`,
        `--data-dir=${dataDir}`,
        `--join=${initialMembers.map((initialMember) => `https://127.0.0.1:${initialMember.peer}`)}`,
        `--replica=${!initialMembers.includes(place)}`,
        ...this.#certificates.flagsOf(place),
        `--root-password-file=${passwordFile}`,
        "--bcrypt-cost=4",
        `--archive=file://${directory}/archive`,
        `--audit-log=${dataDir}-audit.log`,
        `--listen-metrics-urls=http://${metricsEndpoint}`,
        ...SMALL_LIMITS,
      ];
      const heapFolder = this.heapFolder({ name });
      mkdirSync(heapFolder);
      const env = { NODE_OPTIONS: `--heapsnapshot-signal=SIGUSR2 --diagnostic-dir="${heapFolder}"` };
      const member = new MemberProcess(name, dataDir, client, peer, flags, quorate, env);
      this.#metricsEndpoints.set(member, metricsEndpoint);
      this.cluster.include(member);
    }
    await this.cluster.start();
    await this.#addUsers();
  }

  /** A member writes a snapshot of its heap into this folder when it gets SIGUSR2. */
  heapFolder({ name }: Pick<MemberProcess, "name">): string {
    return join(this.cluster.directory, `${name}-heap`);
  }

  metrics(member: MemberProcess): Promise<Metrics> {
    return metricsOf({ endpoint: must(this.#metricsEndpoints.get(member), "the member") });
  }

  /** Returns a client that logs in with a password. The caller closes it. */
  connect(name: "root" | "app", members = this.cluster.members): Client {
    const endpoints = members.map(({ endpoint }) => `https://${endpoint}`);
    return connect({ endpoints, tls: this.tls, user: { name, password: PASSWORD }, timeoutMs: 60_000 });
  }

  async #addUsers(): Promise<void> {
    await using root = this.connect("root");
    await root.access.addRole("app");
    await root.access.allow("app", { level: "readwrite", range: { prefix: APP } });
    await root.access.addUser("app", PASSWORD);
    await root.access.giveRole("app", "app");
    await root.access.addUser(this.#certificates.client.name);
    await root.access.giveRole(this.#certificates.client.name, "app");
  }
}
