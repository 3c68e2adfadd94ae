/** Three members that an installer has set up, with clients that write and probes that ask all the time. */
import * as http from "node:http";
import * as https from "node:https";
import { expect, onTestFinished } from "vitest";
import { decode } from "../../proto/codec.ts";
import { Event, KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { type Cluster, createCluster, type MemberProcess } from "../support/cluster.ts";
import { forTest } from "../support/fixtures.ts";
import { freePorts } from "../support/ports.ts";
import { Certificates, createSecureCluster } from "../support/secure-cluster.ts";
import { until } from "../support/until.ts";
import { Following, Load, PUTS } from "./load.ts";
import { Record } from "./record.ts";
import { compareHashes } from "./rounds.ts";
import { ETCDS, type Installer, SETUPS, type Version } from "./setups.ts";
import { Users } from "./users.ts";

const PUTS_PER_SECOND = 30;
const PROBE_EVERY_MS = 500;
const PROBE_TIMEOUT_MS = 10_000;
const PATIENCE_MS = 60_000;

export type Installation = Awaited<ReturnType<typeof install>>;

/** Everything ends with the current test. */
export async function install(version: Version, installer: Installer) {
  const { hasTls, hasUsers, hasMetricsPort, env, flags, probes } = SETUPS[installer](version);
  const etcd = ETCDS[version];
  const certificates = hasTls ? new Certificates() : undefined;
  onTestFinished(() => certificates?.files.remove());
  const cluster = forTest(
    certificates === undefined
      ? await createCluster(3, flags, etcd, env)
      : await createSecureCluster(certificates, [etcd, etcd, etcd], flags, env),
  );
  const metricsUrls = hasMetricsPort ? await addMetricsPorts(cluster) : undefined;
  await cluster.start();
  const users = hasUsers ? await Users.enable(cluster) : undefined;
  const asRoot = { timeoutMs: PATIENCE_MS, metadata: { ...users?.asRoot } };
  const processes = [...cluster.members];
  const record = new Record();
  const load = new Load(cluster, record, PUTS_PER_SECOND);

  const urlOf = ({ endpoint }: MemberProcess): string => `${hasTls ? "https" : "http"}://${endpoint}`;
  const probeAll = async (): Promise<boolean> => {
    const bases = cluster.members.map((member) => metricsUrls?.get(member.name) ?? urlOf(member));
    const answers = bases.flatMap((base) => probes.map((path) => get(base + path, certificates)));
    return !(await Promise.all(answers)).includes(undefined);
  };
  const prober = setInterval(probeAll, PROBE_EVERY_MS);
  onTestFinished(async () => {
    clearInterval(prober);
    await load.stop();
  });
  const expectNoCrash = (): void =>
    expect(processes.filter(({ crashed }) => crashed).map(({ log }) => log)).toEqual([]);

  return {
    cluster,
    urlOf,
    /** For etcdctl and `adopt --check`. */
    tlsFlags: Object.entries({ cacert: "ca.crt", cert: "member.crt", key: "member.key" }).flatMap(([flag, file]) =>
      certificates === undefined ? [] : [`--${flag}=${certificates.path(file)}`],
    ),

    /** Puts another program in the place of a stopped member. It is not started. */
    replace(member: MemberProcess, binary: string, ...extraFlags: string[]): MemberProcess {
      cluster.client(member).close();
      const next = cluster.replace(member, member.variant(extraFlags, binary));
      users?.apply(cluster.client(next));
      processes.push(next);
      return next;
    },

    async expectVersion(expected: Version): Promise<void> {
      for (const member of cluster.members) {
        const ask = () => get(`${urlOf(member)}/version`, certificates);
        await expect.poll(ask, { timeout: PATIENCE_MS }).toContain(`"etcdcluster":"${expected}.0"`);
      }
    },

    /** With this leader, all members pass their probes, and the cluster takes writes. */
    async expectHealthyUnder(leader: MemberProcess): Promise<void> {
      const former = await cluster.leader(PATIENCE_MS, asRoot.metadata);
      // A member that lags would not take over in time.
      const { header } = await cluster.client(leader).range({ key: PUTS }, PATIENCE_MS);
      await cluster.client(former).unary(rpcs.MaintenanceMoveLeader, { targetID: header?.memberId ?? 0n }, asRoot);
      await until("all probes succeed", probeAll);
      const before = record.acknowledged;
      await until("puts are acknowledged", () => record.acknowledged > before + 10);
      expectNoCrash();
    },

    /** Resolves when each member has applied all acknowledged puts. */
    async stopClients(): Promise<void> {
      await load.stop();
      for (const client of cluster.clients) await client.range({ key: PUTS }, PATIENCE_MS);
    },

    /** Each member has each acknowledged put at its revision. The clients must be stopped. */
    async expectAllData(): Promise<void> {
      const { header } = await cluster.client().put(`${PUTS}last`, "0", {}, PATIENCE_MS);
      for (const member of cluster.members) {
        const watcher = record.watcher(member.name);
        const onEvent = (event: Uint8Array, revision: number): void =>
          watcher.event(revision, Number(decode(KeyValue, decode(Event, event).kv).value.toString()));
        const watch = new Following(cluster, member, PUTS, onEvent, (reason) => record.report(reason));
        expect(await watch.reaches(header?.revision ?? 0).finally(() => watch.stop())).toBe(true);
        await users?.check(cluster.client(member), record);
      }
      await compareHashes(cluster, record, asRoot);
      record.finish();
      expect(record.problems).toEqual([]);
      await until("all probes succeed", probeAll);
      expectNoCrash();
    },
  };
}

/** Returns the URLs by the names of the members. */
async function addMetricsPorts(cluster: Cluster): Promise<ReadonlyMap<string, string>> {
  const ports = await freePorts(cluster.members.length);
  const urls = new Map(cluster.members.map(({ name }, i) => [name, `http://127.0.0.1:${ports[i]}`]));
  for (const member of cluster.members) {
    cluster.replace(member, member.variant([`--listen-metrics-urls=${urls.get(member.name)}`]));
  }
  return urls;
}

/** Resolves with the body of a response with status 200, and otherwise with undefined. */
function get(url: string, certificates: Certificates | undefined): Promise<string | undefined> {
  const tls = { ca: certificates?.authority.cert, cert: certificates?.client.cert, key: certificates?.client.key };
  const options = { ...tls, signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) };
  return new Promise((resolve) => {
    const request = (url.startsWith("https:") ? https : http).get(url, options, (response) => {
      let body = "";
      response.on("data", (chunk) => (body += chunk));
      response.on("close", () => resolve(response.complete && response.statusCode === 200 ? body : undefined));
    });
    request.on("error", () => resolve(undefined));
  });
}
