import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { median } from "../../bench/judge.ts";
import { openFilesLimit } from "../../src/platform/process/open-files.ts";
import { Helper } from "../stress/helper.ts";
import { type Cluster, type MemberProcess, startCluster } from "../support/cluster.ts";
import { Load } from "../support/load.ts";
import { freePort } from "../support/ports.ts";
import { enableAuth } from "../support/requests.ts";
import { createSecured } from "../support/secured.ts";
import { until } from "../support/until.ts";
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
describe("the p99 latency of puts at most doubles", () => {
  const secured = createSecured();
  let cluster: Cluster;
  let member: MemberProcess;
  let tlsPort = 0;
  let flooder: Helper<FloodDesk>;

  beforeAll(async () => {
    tlsPort = await freePort();
    cluster = await startCluster(1, ({ client }) => [
      `--listen-client-urls=http://127.0.0.1:${client},https://127.0.0.1:${tlsPort}`,
      `--cert-file=${secured.paths.certFile}`,
      `--key-file=${secured.paths.keyFile}`,
    ]);
    member = cluster.member(0);
    flooder = new Helper("flooder.ts", join("test", "timing"));
  });
  afterAll(async () => {
    await flooder?.end();
    await cluster?.destroy();
    secured.files.remove();
  });

  async function expectLittleEffect(flood: Flood): Promise<void> {
    const load = new Load([cluster.client(member)], WRITERS, flood.kind, 60_000);
    const p99 = async (): Promise<number> => {
      const first = load.acknowledged.length;
      await load.atFullSpeed(pause(MEASURED_MS));
      const latencies = load.acknowledged.slice(first).map(({ sentAt, at }) => at - sentAt);
      return latencies.sort((a, b) => a - b)[Math.floor(latencies.length * 0.99)] ?? Number.NaN;
    };
    await load.atFullSpeed(pause(SETTLE_MS));
    const ratios: number[] = [];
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
      console.log(`${flood.kind}: p99 ${calm.toFixed(1)} ms, with ${size} ${flooded.toFixed(1)} ms`);
      // The flooder has the lowest priority, so it can fall behind when many connections time out. Such a round proves nothing.
      const isFull = flood.kind === "logins" || open >= MOSTLY_OPEN * flood.count || perSecond > LEAST_PER_SECOND;
      if (isFull) ratios.push(flooded / calm);
    }
    await load.stop();
    console.log(`${flood.kind}: the p99 rises by a factor of ${median(ratios)?.toFixed(2)}`);
    expect(ratios, "rounds in which the flood had its full size").toHaveLength(ROUNDS);
    expect(load.failures).toBe(0);
    expect(median(ratios)).toBeLessThanOrEqual(2);
  }

  test("with idle TLS handshakes", () => expectLittleEffect({ kind: "handshakes", port: tlsPort, count: CONNECTIONS }));

  test("with requests whose headers arrive slowly", () =>
    expectLittleEffect({ kind: "headers", port: member.clientPort, count: CONNECTIONS }));

  test("with more logins than the member can check", async () => {
    const root = cluster.client(member);
    await enableAuth(root);
    await root.login("root", "secret");
    await expectLittleEffect({ kind: "logins", port: member.clientPort, count: LOGINS });
  });
}, 600_000);
