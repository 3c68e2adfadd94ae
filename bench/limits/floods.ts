import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { openFilesLimit } from "../../src/platform/process/open-files.ts";
import type { ApiClient } from "../../test/support/client.ts";
import { startCluster } from "../../test/support/cluster.ts";
import { Helper } from "../../test/support/helper.ts";
import { Load } from "../../test/support/load.ts";
import { freePort } from "../../test/support/ports.ts";
import { enableAuth } from "../../test/support/requests.ts";
import { createSecured } from "../../test/support/secured.ts";
import { until } from "../../test/support/until.ts";
import { median } from "../judge.ts";
import type { Figures } from "./figure.ts";
import type { Flood, FloodDesk } from "./flooder.ts";

const ROUNDS = 7;
const MEASURED_MS = 3_000;
/** The least time for the flood to reach its size, and in which the member closes its connections afterwards. */
const SETTLE_MS = 3_000;
const WRITERS = 20;
const CONNECTIONS = Math.min(10_000, openFilesLimit() - 500);
/** A member closes idle connections of one source when there are too many. The flood replaces them at least this fast. */
const LEAST_PER_SECOND = 1_000;
/** The part of the connections that is open at any time if the member closes none for their number, only old ones. */
const MOSTLY_OPEN = 0.9;
/** More than a member lets wait. */
const LOGINS = 1_500;

/**
 * Measures puts in turns, with and without a flood by other clients. The speed of a machine can change within a minute,
 * so only neighbouring turns are compared.
 */
async function* effectOf(name: string, flood: Flood, client: ApiClient): Figures {
  const flooder = new Helper<FloodDesk>("flooder.ts", join("bench", "limits"));
  const load = new Load([client], WRITERS, flood.kind, 60_000);
  const p99 = async (): Promise<number> => {
    const first = load.acknowledged.length;
    await load.atFullSpeed(pause(MEASURED_MS));
    const latencies = load.acknowledged.slice(first).map(({ sentAt, at }) => at - sentAt);
    return latencies.sort((a, b) => a - b)[Math.floor(latencies.length * 0.99)] ?? Number.NaN;
  };
  const ratios: number[] = [];
  try {
    await load.atFullSpeed(pause(SETTLE_MS));
    for (let round = 0; ratios.length < ROUNDS && round < 2 * ROUNDS; round++) {
      const calm = await p99();
      const hasItsSize = async () => flood.kind === "logins" || (await flooder.ask("state")).opened >= flood.count;
      await flooder.ask("start", flood);
      await load.atFullSpeed(pause(SETTLE_MS).then(() => until("the flood has its size", hasItsSize)));
      const before = await flooder.ask("state");
      const flooded = await p99();
      const { open, opened } = await flooder.ask("state");
      await flooder.ask("stop");
      const perSecond = (opened - before.opened) / (MEASURED_MS / 1_000);
      await load.atFullSpeed(pause(SETTLE_MS));
      const size =
        flood.kind === "logins"
          ? `${flood.count} logins`
          : `${open} connections and ${perSecond.toFixed(0)} new ones per second`;
      console.log(`    p99 ${calm.toFixed(1)} ms, with ${size} ${flooded.toFixed(1)} ms`);
      // The flooder has the lowest priority, so it can fall behind when many connections time out. Such a round proves nothing.
      const isFull = flood.kind === "logins" || open >= MOSTLY_OPEN * flood.count || perSecond > LEAST_PER_SECOND;
      if (isFull) ratios.push(flooded / calm);
    }
  } finally {
    await flooder.end();
    await load.stop();
  }
  yield { name: `p99 of puts with ${name}`, value: median(ratios), limit: 2, unit: "times" };
  yield { name: "a put failed meanwhile", value: load.failures, limit: 0, unit: "times" };
  yield { name: "a round with the full flood was missing", value: ROUNDS - ratios.length, limit: 0, unit: "times" };
}

export async function* floods(): Figures {
  const { paths, files } = createSecured();
  const tlsPort = await freePort();
  const cluster = await startCluster(1, ({ client }) => [
    `--listen-client-urls=http://127.0.0.1:${client},https://127.0.0.1:${tlsPort}`,
    `--cert-file=${paths.certFile}`,
    `--key-file=${paths.keyFile}`,
  ]);
  try {
    const [client, port] = [cluster.client(), cluster.member(0).clientPort];
    yield* effectOf("idle TLS handshakes", { kind: "handshakes", port: tlsPort, count: CONNECTIONS }, client);
    yield* effectOf("headers that arrive slowly", { kind: "headers", port, count: CONNECTIONS }, client);
    await enableAuth(client);
    await client.login("root", "secret");
    yield* effectOf("more logins than the member can check", { kind: "logins", port, count: LOGINS }, client);
  } finally {
    await cluster.destroy();
    files.remove();
  }
}
