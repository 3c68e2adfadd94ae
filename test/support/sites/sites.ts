import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { LeaseKeepAliveResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { must } from "../../../raft/assert.ts";
import { type Client, connect } from "../../../src/client/exports.ts";
import type { ApiClient } from "../client.ts";
import { Cluster, freePlaces, MemberProcess, type Place, quorate } from "../cluster.ts";
import { Relay } from "../distant-cluster.ts";
import { type CommandResult, run } from "../etcdctl.ts";
import { freePort } from "../ports.ts";
import { Certificates, credentialsIn } from "../secure-cluster.ts";

export const ROUND_TRIP_MS = 60;
export const SITE_A = ["a1", "a2", "a3"] as const;
export const SITE_B = ["b1", "b2", "b3"] as const;
/** The password of the users `root` and `app`. */
const PASSWORD = "a-password-of-this-test";
/** The keys of the user `app`. */
export const APP = "app/";
const PATIENCE_MS = 180_000;

/** The first letter of a member's name is its site. */
export interface Layout {
  readonly voters: readonly string[];
  readonly replicas: readonly string[];
  readonly hasArchive?: boolean;
}

export const STANDBY: Layout = { voters: SITE_A, replicas: SITE_B, hasArchive: true };

/** A cluster with TLS and users, whose sites are `ROUND_TRIP_MS` apart. Clients reach all members without delay. */
export class Sites {
  readonly directory = mkdtempSync(join(tmpdir(), "quorate-sites-"));
  readonly archive = `file://${this.directory}/archive`;
  readonly #certificates = new Certificates();
  readonly cluster = new Cluster([], this.directory, credentialsIn(this.#certificates.files.directory));
  readonly #relays: Relay[] = [];
  readonly #clients: Client[] = [];

  async start(layout: Layout): Promise<void> {
    const names = [...layout.voters, ...layout.replicas];
    const places: (Place & { relay: number })[] = [];
    for (const [i, place] of (await freePlaces(names.length)).entries()) {
      places.push({ ...place, name: must(names[i], "a name"), relay: await freePort() });
    }
    mkdirSync(join(this.directory, "archive"));
    writeFileSync(join(this.directory, "password"), PASSWORD);
    for (const place of places) {
      const { name, client, peer, relay } = place;
      const distant = places.filter((other) => other.name[0] !== name[0]);
      const env = {
        NODE_OPTIONS: `--import=${new URL("detours.mjs", import.meta.url).href}`,
        DETOURS: JSON.stringify(Object.fromEntries(distant.map((other) => [other.peer, other.relay]))),
      };
      const flags = [`--config-file=${this.configFile(name)}`];
      this.#writeConfig(place, places.slice(0, layout.voters.length), layout);
      this.#relays.push(new Relay(relay, peer, ROUND_TRIP_MS / 2));
      this.cluster.include(new MemberProcess(name, join(this.directory, name), client, peer, flags, quorate, env));
    }
    await this.cluster.start(layout.voters.map(this.member));
    await this.#addUsers(this.cluster.member(0).name);
    await this.cluster.start(layout.replicas.map(this.member));
  }

  readonly member = (name: string): MemberProcess =>
    must(
      this.cluster.members.find((each) => each.name === name),
      `the member ${name}`,
    );

  configFile(name: string): string {
    return join(this.directory, `${name}.yaml`);
  }

  /** A client that does not retry. Its certificate names a user with the role root. */
  client(name: string): ApiClient {
    return this.cluster.client(this.member(name));
  }

  /** A client of the library that knows only this member, and logs in with a password. */
  connect(name: string, user: "root" | "app"): Client {
    const read = (file: string): string => readFileSync(this.#certificates.path(file), "utf8");
    const client = connect({
      endpoints: `https://${this.member(name).endpoint}`,
      tls: { ca: read("ca.crt"), cert: read("client.crt"), key: read("client.key") },
      user: { name: user, password: PASSWORD },
      timeoutMs: PATIENCE_MS,
    });
    this.#clients.push(client);
    return client;
  }

  /** Runs a line such as `quorate ...` on the machine of a member. It may name /etc/quorate.yaml and https://NAME:2379. */
  tryCommand(name: string, line: string): Promise<CommandResult> {
    const { endpoint, env } = this.member(name);
    const { path } = this.#certificates;
    const [, ...words] = line
      .split(" ")
      .map((word) => word.replace("/etc/quorate.yaml", this.configFile(name)).replace(`${name}:2379`, endpoint));
    const access = {
      ETCDCTL_CACERT: path("ca.crt"),
      ETCDCTL_CERT: path("client.crt"),
      ETCDCTL_KEY: path("client.key"),
      ETCDCTL_USER: `root:${PASSWORD}`,
      ETCDCTL_DIAL_TIMEOUT: "60s",
      ETCDCTL_COMMAND_TIMEOUT: "60s",
    };
    return run(quorate, words, { cwd: this.directory, env: { ...env, ...access }, timeoutMs: PATIENCE_MS });
  }

  /** Returns the output. Rejects if the command fails. */
  async command(name: string, line: string): Promise<string> {
    const { code, stdout, stderr } = await this.tryCommand(name, line);
    if (code !== 0) throw new Error(`${line}: exit ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  /** From now on, nothing passes between the sites, not even the refusal or the end of a connection. */
  cutLinks(): void {
    for (const relay of this.#relays) relay.isSilent = true;
  }

  repairLinks(): void {
    for (const relay of this.#relays) relay.reset();
  }

  async destroy(): Promise<void> {
    for (const client of this.#clients) client.close();
    await this.cluster.destroy();
    for (const relay of this.#relays) relay.close();
    rmSync(this.#certificates.files.directory, { recursive: true, force: true });
  }

  #writeConfig(place: Place, founders: readonly Place[], { replicas, hasArchive }: Layout): void {
    const secure = this.#certificates.flagsOf(place).map((flag) => flag.slice(2).split("="));
    const lines = [
      `name: ${place.name}`,
      `data-dir: ${join(this.directory, place.name)}`,
      `join: ${founders.map(({ peer }) => `https://127.0.0.1:${peer}`)}`,
      `root-password-file: ${join(this.directory, "password")}`,
      ...secure.map(([key, value = "true"]) => `${key}: ${value}`),
      ...(hasArchive ? [`archive: ${this.archive}`] : []),
      ...(replicas.includes(place.name) ? ["replica: true"] : []),
    ];
    writeFileSync(this.configFile(place.name), `${lines.join("\n")}\n`);
  }

  async #addUsers(at: string): Promise<void> {
    const root = this.connect(at, "root");
    await root.access.addUser("client");
    await root.access.giveRole("client", "root");
    await root.access.addUser("app", PASSWORD);
    await root.access.addRole("app");
    await root.access.allow("app", { level: "readwrite", range: { prefix: APP } });
    await root.access.giveRole("app", "app");
    root.close();
  }
}

export async function withSites<T>(layout: Layout, use: (sites: Sites) => Promise<T>): Promise<T> {
  const sites = new Sites();
  try {
    await sites.start(layout);
    return await use(sites);
  } finally {
    await sites.destroy();
  }
}

/** Rejects if the lease has ended. */
export async function renew(client: ApiClient, ID: bigint): Promise<void> {
  const stream = client.bidi(rpcs.LeaseLeaseKeepAlive);
  const answer = new Promise<LeaseKeepAliveResponse>((resolve, reject) =>
    stream.on("data", resolve).on("error", reject),
  );
  stream.end({ ID });
  if ((await answer).TTL <= 0) throw new Error("the lease has ended");
}
