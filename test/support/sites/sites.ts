import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { credentials } from "@grpc/grpc-js";
import type { LeaseKeepAliveResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { must } from "../../../raft/assert.ts";
import { type Client, connect } from "../../../src/client/exports.ts";
import type { ApiClient } from "../client.ts";
import { Cluster, MemberProcess, type Place, quorate } from "../cluster.ts";
import { Relay } from "../distant-cluster.ts";
import { type CommandResult, run } from "../etcdctl.ts";
import { freePort } from "../ports.ts";
import { archiveIn, HandwrittenFiles, type Layout, type SiteFiles } from "./site-files.ts";

export const ROUND_TRIP_MS = 60;
export const SITE_A = ["a1", "a2", "a3"] as const;
export const SITE_B = ["b1", "b2", "b3"] as const;
/** The keys of the user `app`. */
export const APP = "app/";
const PATIENCE_MS = 180_000;

/** A password needs a leader, and a certificate does not. */
type Login = "password" | "certificate";

export const STANDBY: Layout = { voters: SITE_A, replicas: SITE_B, hasArchive: true };

/** A cluster with TLS and users, whose sites are `ROUND_TRIP_MS` apart. Clients reach all members without delay. */
export class Sites {
  readonly directory: string;
  readonly archive: string;
  readonly cluster: Cluster;
  readonly #files: SiteFiles;
  readonly #relays: Relay[] = [];
  readonly #clients: Client[] = [];

  constructor(files: SiteFiles = new HandwrittenFiles()) {
    const { ca, key, cert } = files.tls;
    const access = credentials.createSsl(readFileSync(ca), readFileSync(key), readFileSync(cert));
    this.#files = files;
    this.directory = files.directory;
    this.archive = archiveIn(files.directory);
    this.cluster = new Cluster([], files.directory, access);
  }

  async start(layout: Layout): Promise<void> {
    const places: (Place & { relay: number })[] = [];
    for (const place of await this.#files.prepare(layout)) places.push({ ...place, relay: await freePort() });
    mkdirSync(join(this.directory, "archive"));
    for (const { name, client, peer, relay } of places) {
      const distant = places.filter((other) => other.name[0] !== name[0]);
      const env = {
        NODE_OPTIONS: `--import=${new URL("detours.mjs", import.meta.url).href}`,
        DETOURS: JSON.stringify(Object.fromEntries(distant.map((other) => [other.peer, other.relay]))),
      };
      const [program, ...flags] = this.#files.commandFor(this.configFile(name));
      this.#relays.push(new Relay(relay, peer, ROUND_TRIP_MS / 2));
      const binary = layout.released?.[name] ?? program;
      this.cluster.include(new MemberProcess(name, this.#files.dataDir(name), client, peer, flags, binary, env));
    }
    const first = this.#files.hasStandby ? this.cluster.members : layout.voters.map(this.member);
    await this.cluster.start(first);
    await this.#addUsers(this.cluster.member(0).name);
    await this.cluster.start(this.cluster.members.filter((each) => !first.includes(each)));
  }

  readonly member = (name: string): MemberProcess =>
    must(
      this.cluster.members.find((each) => each.name === name),
      `the member ${name}`,
    );

  configFile(name: string): string {
    return this.#files.configFile(name);
  }

  /** A client that does not retry. Its certificate names a user with the role root. */
  client(name: string): ApiClient {
    return this.cluster.client(this.member(name));
  }

  /** A client of the library that knows only this member, and logs in with a password. */
  connect(name: string, user: "root" | "app"): Client {
    const read = (file: string): string => readFileSync(file, "utf8");
    const { tls, password } = this.#files;
    const client = connect({
      endpoints: `https://${this.member(name).endpoint}`,
      tls: { ca: read(tls.ca), cert: read(tls.cert), key: read(tls.key) },
      user: { name: user, password },
      timeoutMs: PATIENCE_MS,
    });
    this.#clients.push(client);
    return client;
  }

  /** Runs a line such as `quorate ...` on the machine of a member. It may name /etc/quorate.yaml and https://NAME:2379. */
  tryCommand(name: string, line: string, login: Login = "password"): Promise<CommandResult> {
    const { endpoint, env } = this.member(name);
    const { tls, password } = this.#files;
    const [program = "quorate", ...words] = line
      .split(" ")
      .map((word) => word.replace("/etc/quorate.yaml", this.configFile(name)).replace(`${name}:2379`, endpoint));
    const access = {
      ETCDCTL_CACERT: tls.ca,
      ETCDCTL_CERT: tls.cert,
      ETCDCTL_KEY: tls.key,
      ...(login === "password" ? { ETCDCTL_USER: `root:${password}` } : {}),
      ETCDCTL_DIAL_TIMEOUT: "60s",
      ETCDCTL_COMMAND_TIMEOUT: "60s",
    };
    return run(program === "quorate" ? quorate : program, words, {
      cwd: this.directory,
      env: { ...env, ...access },
      timeoutMs: PATIENCE_MS,
    });
  }

  /** Returns the output. Rejects if the command fails. */
  async command(name: string, line: string, login: Login = "password"): Promise<string> {
    const { code, stdout, stderr } = await this.tryCommand(name, line, login);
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
    this.#files.remove?.();
  }

  async #addUsers(at: string): Promise<void> {
    const root = this.connect(at, "root");
    await root.access.addUser("client");
    await root.access.giveRole("client", "root");
    await root.access.addUser("app", this.#files.password);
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
