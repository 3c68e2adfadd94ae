/** The process behind `Bystander`. It has its own event loop, so that large responses to a test do not delay it. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { rpcs } from "../../proto/generated/services.ts";
import type { BystanderPlan, Delay, Noticed, Watched } from "./bystander.ts";
import { ApiClient } from "./client.ts";
import { LeaseStream } from "./lease-stream.ts";
import { connectQuickly } from "./quick-client/calls.ts";
import { until } from "./until.ts";

const TTL_SECONDS = 5;
/** As in etcd's Go client. */
const RENEW_MS = (1_000 * TTL_SECONDS) / 3;
const RETRY_MS = 100;
const PROBE_PAUSE_MS = 20;
const PROBE_TIMEOUT_MS = 120_000;
const NO_DELAY: Delay = { member: "", ms: 0, cpuMs: 0 };

const { members, rootPassword, stream }: BystanderPlan = JSON.parse(process.argv[2] as string);
let longest = NO_DELAY;
/** The leases of the stream that have had no answer since this time are renewed at once. */
let lastCheckAt = 0;
const failedProbes = new Set<string>();
const lostLeases = new Set<string>();
const probes = new Map<Watched, Promise<void>>();

/** The user and system time of the main thread, which /proc counts in hundredths of a second. */
function cpuMsOf(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/task/${pid}/stat`, "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

async function probe({ name, endpoint, pid }: Watched): Promise<void> {
  try {
    const [cpuMs, startedAt] = [cpuMsOf(pid), performance.now()];
    const request = get(`http://${endpoint}/livez`, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const body = await text(response);
    const ms = Math.round(performance.now() - startedAt);
    if (ms > longest.ms) longest = { member: name, ms, cpuMs: cpuMsOf(pid) - cpuMs };
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}: ${body.trim()}`);
  } catch (error) {
    failedProbes.add(`${name}: ${(error as Error).message}`);
  }
}

async function keepProbing(member: Watched): Promise<void> {
  while (process.connected) {
    probes.set(member, probe(member));
    await probes.get(member);
    await sleep(PROBE_PAUSE_MS);
  }
}

/** Grants a lease and renews it from then on. Returns a function that renews it once more. */
async function holdLease({ name, endpoint }: Watched): Promise<() => Promise<void>> {
  const client = new ApiClient(endpoint);
  if (rootPassword !== undefined) await client.login("root", rootPassword);
  const { ID } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: TTL_SECONDS }, { timeoutMs: PROBE_TIMEOUT_MS });
  let isLost = false;
  const renew = async (): Promise<void> => {
    const deadline = Date.now() + PROBE_TIMEOUT_MS;
    for (let needsLogin = false; ; await sleep(RETRY_MS)) {
      try {
        if (needsLogin && rootPassword !== undefined) await client.login("root", rootPassword);
        const { TTL } = await client.unary(rpcs.LeaseLeaseKeepAlive, { ID }, { timeoutMs: 1_000 * TTL_SECONDS });
        if (TTL <= 0 && !isLost) lostLeases.add(name);
        isLost ||= TTL <= 0;
        return;
      } catch (error) {
        if (Date.now() > deadline) throw error;
        needsLogin = /auth token|user name is empty/.test(`${error}`);
        if (needsLogin) client.logout();
      }
    }
  };
  void (async () => {
    while (process.connected) await sleep(RENEW_MS).then(renew);
  })();
  return renew;
}

/** Returns undefined while authentication is disabled. */
async function rootTokenAt(endpoint: string): Promise<string | undefined> {
  if (rootPassword === undefined) return undefined;
  const client = new ApiClient(endpoint);
  try {
    return await client.login("root", rootPassword);
  } catch (error) {
    if (/authentication is not enabled/.test(`${error}`)) return undefined;
    throw error;
  } finally {
    client.close();
  }
}

async function keepRenewing(leases: LeaseStream): Promise<void> {
  for (let sentAt = Date.now(); process.connected; await sleep(RETRY_MS)) {
    try {
      await leases.renew(Math.max(lastCheckAt, performance.now() - RENEW_MS));
      sentAt = Date.now();
    } catch (error) {
      if (Date.now() > sentAt + PROBE_TIMEOUT_MS) throw error;
    }
  }
}

async function holdLeases(endpoint: string, count: number): Promise<LeaseStream> {
  const leases = new LeaseStream(async () => connectQuickly(endpoint, await rootTokenAt(endpoint)));
  void keepRenewing(leases);
  await leases.grant(count, TTL_SECONDS);
  return leases;
}

function renewAll(leases: LeaseStream): Promise<void> {
  lastCheckAt = performance.now();
  return until("each renewal on the stream is answered", () => leases.areAnsweredSince(lastCheckAt), PROBE_TIMEOUT_MS);
}

process.on("disconnect", () => process.exit());
const renewals = await Promise.all(members.map(holdLease));
const streamed = stream && (await holdLeases(stream.endpoint, stream.leases));
if (streamed !== undefined) renewals.push(() => renewAll(streamed));
// The first probe opens the connection.
await Promise.all(members.map(probe));
longest = NO_DELAY;
for (const member of members) void keepProbing(member);
process.on("message", async (isLast: boolean) => {
  if (isLast) await Promise.all(renewals.map((renew) => renew()));
  await Promise.all(probes.values());
  process.send?.({
    longest,
    failedProbes: [...failedProbes],
    lostLeases: [...lostLeases],
    lostOnStream: streamed?.takeLost() ?? 0,
  } satisfies Noticed);
  longest = NO_DELAY;
  failedProbes.clear();
  lostLeases.clear();
});
process.send?.("ready");
