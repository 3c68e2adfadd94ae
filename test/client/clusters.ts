import { afterAll, describe, onTestFinished, type TestAPI, test } from "vitest";
import { type Client, type ConnectOptions, connect } from "../../src/client/exports.ts";
import { type Cluster, quorate, startCluster } from "../support/cluster.ts";
import { etcdBinary } from "../support/etcdctl.ts";

/** Runs the tests with three members of Quorate, and again with three of a real etcd. */
export function describeClusters(name: string, tests: (site: Site) => void): void {
  const binaries = { Quorate: quorate, etcd: etcdBinary };
  for (const [server, binary] of Object.entries(binaries)) {
    describe(`${name}, with ${server}`, () => {
      const site = new Site(binary);
      afterAll(() => site.close());
      tests(site);
    });
  }
}

/** A cluster that starts when a test needs it. */
export class Site {
  readonly #binary: string;
  #cluster: Promise<Cluster> | undefined;
  readonly #clients: Client[] = [];

  constructor(binary: string) {
    this.#binary = binary;
  }

  async cluster(): Promise<Cluster> {
    this.#cluster ??= startCluster(3, ["--bcrypt-cost=4"], this.#binary);
    return await this.#cluster;
  }

  /** A client of all members. It is closed with the cluster. */
  async client(options: Omit<ConnectOptions, "endpoints"> = {}): Promise<Client> {
    const { endpoints } = await this.cluster();
    const client = connect({ endpoints, timeoutMs: 60_000, ...options });
    this.#clients.push(client);
    return client;
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.close();
    await (await this.#cluster)?.destroy();
  }
}

interface Fixtures {
  readonly cluster: Cluster;
  /** Returns another client of all members. It is closed after the test. */
  readonly client: Site["client"];
  /** A client of all members. The cluster has no keys when the test begins. */
  readonly db: Client;
}

/** Like `describeClusters`, with fixtures. */
export function describeClients(name: string, tests: (test: TestAPI<Fixtures>) => void): void {
  describeClusters(name, (site) => {
    const withFixtures = test.extend<Fixtures>({
      cluster: async ({ task: _ }, use) => use(await site.cluster()),
      client: async ({ onTestFinished }, use) =>
        use(async (options) => {
          const client = await site.client(options);
          onTestFinished(() => client.close());
          return client;
        }),
      db: async ({ client }, use) => {
        const db = await client();
        await db.delete({ from: "" }, { repeat: true });
        await use(db);
      },
    });
    tests(withFixtures);
  });
}

/** Starts members that only the current test uses. */
export async function ownCluster(size: number): Promise<Cluster> {
  const cluster = await startCluster(size);
  onTestFinished(() => cluster.destroy());
  return cluster;
}
