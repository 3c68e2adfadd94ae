/**
 * Concurrent writers make a member send several watch responses in one turn of its event loop.
 * Node 24 joins such writes in one HTTP chunk unless the member prevents it, and some clients parse each chunk as one response.
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { provide } from "../../../scripts/install/tools.ts";
import { type ClientKind, KINDS, type Pair } from "../../chaos/situations/clients/client.ts";
import { ClientProcess } from "../../chaos/situations/clients/client-process.ts";
import { type ClientPrograms, prepareClients } from "../../chaos/situations/clients/programs.ts";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { until } from "../../support/until.ts";

const WRITERS = 8;
const WRITES_EACH = 100;
const INSTALL_MS = 600_000;
const WATCHERS = (Object.keys(KINDS) as ClientKind[]).filter((kind) => KINDS[kind].hasHistory);

let cluster: Cluster;
let programs: ClientPrograms;

beforeAll(async () => {
  provide(["shipped node"]);
  programs = await prepareClients(WATCHERS);
  cluster = await startCluster(1);
}, INSTALL_MS);

afterAll(() => cluster?.destroy());

test.each(WATCHERS)("the watch of %s gets all events of eight writers in order", { timeout: 240_000 }, async (kind) => {
  const driver = new ClientProcess(programs, kind);
  onTestFinished(() => driver.close());
  const seen: Pick<Pair, "value" | "modRevision">[] = [];
  const losses: string[] = [];
  const settings = {
    endpoints: [`http://${cluster.member(0).endpoint}`],
    home: 0,
    homeId: "",
    authorityFile: undefined,
    key: kind,
    quietKey: "quiet",
    ttlSeconds: 60,
    timeoutMs: 60_000,
  };
  await driver.open(settings, {
    onChange: (_, { value, modRevision }) => seen.push({ value, modRevision }),
    onLoss: (what, reason) => losses.push(`${what}: ${reason}`),
  });

  const written: typeof seen = [];
  async function write(writer: number): Promise<void> {
    for (let number = 0; number < WRITES_EACH; number++) {
      const value = `${writer}/${number}`;
      const { header } = await cluster.client().put(kind, value);
      written.push({ value, modRevision: Number(header?.revision) });
    }
  }
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));

  const progress = () => `the watch has all ${written.length} events. It has ${seen.length}`;
  await until(progress, () => seen.length >= written.length || losses.length > 0, 30_000);
  expect(losses).toEqual([]);
  expect(seen).toEqual(written.sort((a, b) => a.modRevision - b.modRevision));
});
