import { randomBytes } from "node:crypto";
import { expect, onTestFinished } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { MIN_MEMORY_BYTES, sharesOf } from "../../src/platform/memory/shares.ts";
import type { ApiClient } from "../support/client.ts";
import { type Cluster, createCluster, type MemberProcess, quorate } from "../support/cluster.ts";
import { ControlGroup } from "../support/control-group.ts";
import { MAY_HANG } from "../support/hanging-disk.ts";
import { metricsOf, sumOf } from "../support/metrics.ts";
import { freePorts } from "../support/ports.ts";
import { outcomeOf, PATIENCE, putOp, txnOp } from "../support/requests.ts";
import { createSecured } from "../support/secured.ts";
import { until } from "../support/until.ts";
import { Callers } from "./callers.ts";

export const SHARES = sharesOf(MIN_MEMORY_BYTES, 2 << 20);
export const LARGE = randomBytes(1_400_000);
export const PREFIX = { key: "/k/", rangeEnd: "/k0" };
export const keyOf = (number: number): string => `/k/${String(number).padStart(7, "0")}`;
export const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

/** A follower that was stopped may have to read more entries than it has memory. */
const CATCH_UP_MS = 300_000;

/** Fills a share, and asserts that its limit was reached. */
export interface Filling {
  /** Default: 1. */
  readonly members?: number;
  readonly flags?: readonly string[];
  fill(stage: Stage, limit: number): Promise<void>;
}

/** Members with the least memory, each in a control group. */
export class Stage {
  readonly cluster: Cluster;
  readonly leader: MemberProcess;
  readonly client: ApiClient;
  readonly callers: Callers;

  constructor(cluster: Cluster, leader: MemberProcess, tlsPort: number) {
    this.cluster = cluster;
    this.leader = leader;
    this.client = cluster.client(leader);
    this.callers = new Callers(leader.endpoint, tlsPort);
  }

  get follower(): MemberProcess {
    return this.cluster.others(this.leader)[0] as MemberProcess;
  }

  async metric(name: string, member = this.leader): Promise<number> {
    return sumOf(await metricsOf(member), name);
  }

  async reaches(name: string, value: number): Promise<void> {
    await expect.poll(() => this.metric(name), { interval: 250, timeout: 180_000 }).toBeGreaterThanOrEqual(value);
  }

  async putLarge(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.client.unary(rpcs.KVPut, { key: keyOf(i), value: LARGE }, PATIENCE);
  }

  /** `count` is a multiple of 2,500. */
  async putSmall(count: number): Promise<void> {
    for (let at = 0; at < count; at += 2_500) {
      const success = times(50, (group) => txnOp(times(50, (i) => putOp(keyOf(at + 50 * group + i)))));
      await this.client.unary(rpcs.KVTxn, { success }, PATIENCE);
    }
  }
}

/** Runs `use` on new members, and asserts that all of them serve writes when its callers have gone. */
export async function survive(
  { members = 1, flags = [] }: Omit<Filling, "fill">,
  use: (stage: Stage) => Promise<void>,
): Promise<void> {
  const [tlsPort = 0] = await freePorts(1);
  const { paths, files } = createSecured();
  // With a long election timeout, requests wait long enough for a stopped member.
  const flagsOf = ({ client }: { client: number }): string[] =>
    members > 1
      ? ["--election-timeout=10000", ...flags]
      : [
          `--cert-file=${paths.certFile}`,
          `--key-file=${paths.keyFile}`,
          `--listen-client-urls=http://127.0.0.1:${client},https://127.0.0.1:${tlsPort}`,
          ...flags,
        ];
  const cluster = await createCluster(members, flagsOf, quorate, MAY_HANG);
  const groups: ControlGroup[] = [];
  onTestFinished(async () => {
    await cluster.destroy();
    files.remove();
    for (const group of groups) group.remove();
  });
  for (const member of cluster.members) {
    const group = new ControlGroup(MIN_MEMORY_BYTES);
    groups.push(group);
    cluster.replace(member, group.confine(member));
  }
  await cluster.start();
  const stage = new Stage(cluster, await cluster.leader(), tlsPort);
  expect(await stage.metric("quorate_memory_limit_bytes")).toBe(MIN_MEMORY_BYTES);
  await use(stage).finally(() => stage.callers.close());
  for (const member of cluster.members) member.signal("SIGCONT");
  for (const client of cluster.clients) {
    await until(
      "the member serves writes",
      async () => {
        expect(cluster.members.filter(({ running }) => !running).map(({ name }) => name)).toEqual([]);
        return (await outcomeOf(client.put("after", ""))) === "OK";
      },
      CATCH_UP_MS,
    );
  }
}
