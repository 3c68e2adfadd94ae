/**
 * The program of the pod that writes during the tests. Its argument is a `Plan` as JSON. It answers GET /?at=ENDPOINT&at=... on
 * port 8080 with a `Report` about the time since the previous one.
 */
import { lookup } from "node:dns/promises";
import { createServer } from "node:http";
import { type ConnectOptions, connect } from "../../src/client/client.ts";
import { Writers } from "../support/load.ts";
import { until } from "../support/until.ts";

export interface Plan {
  /** The endpoints of each client, by its name. */
  readonly clients: Readonly<Record<string, string>>;
  readonly options: Omit<ConnectOptions, "endpoints">;
}

export interface Report {
  readonly clients: readonly { name: string; puts: number; failures: string[]; longestGapMs: number }[];
  readonly problems: readonly string[];
}

const WRITERS_PER_CLIENT = 4;
const { clients, options }: Plan = JSON.parse(process.argv[2] as string);

class ClientLoad extends Writers {
  readonly #name: string;
  readonly #failures: string[] = [];
  #since = performance.now();

  constructor(name: string, endpoints: string) {
    super(`/app/${name}`);
    this.#name = name;
    const db = connect({ ...options, endpoints });
    const put = async (key: string, value: string): Promise<number | undefined> => {
      const before = this.acknowledged.at(-1)?.revision ?? 0;
      try {
        const { revision } = await db.put(key, value);
        if (revision <= before) this.problems.push(`${key} got revision ${revision} after ${before}`);
        return revision;
      } catch (error) {
        this.#failures.push(`${new Date().toISOString()} ${error}`);
        return undefined;
      }
    };
    for (let writer = 0; writer < WRITERS_PER_CLIENT; writer++) this.addWriter(() => false, put);
  }

  protected fits(stored: number, acknowledged: number): boolean {
    return stored === acknowledged;
  }

  async compareWith(endpoint: string): Promise<void> {
    // DNS may have cached that the name of a replaced pod does not exist, and a new client would fail at once.
    const { hostname } = new URL(endpoint);
    await until(`${hostname} resolves`, () => lookup(hostname).then(Boolean, () => false));
    const expected = [...this.acknowledged];
    const db = connect({ ...options, endpoints: endpoint, timeoutMs: 60_000 });
    const { pairs } = await db.getAll({ prefix: this.prefix }).finally(() => db.close());
    const stored = new Map(pairs.map((pair) => [pair.key, pair]));
    const lost = expected.filter(({ key, value, revision }) => {
      const pair = stored.get(key);
      return pair?.value !== value || !this.fits(pair.modRevision, revision);
    });
    if (lost.length > 0) this.problems.push(`${endpoint} lacks ${lost.length} writes, such as ${lost[0]?.key}`);
  }

  takeFigures(): Report["clients"][number] {
    const since = this.#since;
    this.#since = performance.now();
    const puts = this.acknowledged.filter(({ at }) => at >= since).length;
    return { name: this.#name, puts, failures: this.#failures.splice(0), longestGapMs: this.longestGap(since) };
  }
}

const loads = Object.entries(clients).map(([name, endpoints]) => new ClientLoad(name, endpoints));

async function check(endpoints: readonly string[]): Promise<Report> {
  for (const load of loads) {
    try {
      await load.progress(20);
      for (const endpoint of endpoints) await load.compareWith(endpoint);
    } catch (error) {
      load.problems.push(`${load.prefix}: ${error}`);
    }
  }
  return { clients: loads.map((load) => load.takeFigures()), problems: loads.flatMap(({ problems }) => problems) };
}

createServer(async (request, response) => {
  const endpoints = new URLSearchParams(request.url?.split("?")[1]).getAll("at");
  response.end(JSON.stringify(await check(endpoints)));
}).listen(8080);
