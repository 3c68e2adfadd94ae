/** The clients that hold leases and locks. */

import { setTimeout as sleep } from "node:timers/promises";
import { rpcs } from "../../../proto/generated/services.ts";
import { calls } from "../../simulator/calls.ts";
import { now } from "../events.ts";
import { KEYS, STEADY } from "../history.ts";
import { Client, responseOf } from "./client.ts";
import { atEveryMember, putting } from "./keys.ts";
import { LONG_LEASE, PATIENCE_MS, type Site } from "./site.ts";

const STEADY_SECONDS = 3;
const STEADY_EVERY_MS = 400;
const LOCK_SECONDS = 2;

/** No id is used twice. All leases are granted in one process. */
let lastId = LONG_LEASE;

async function grant(client: Client, seconds: number): Promise<bigint | undefined> {
  return responseOf(await client.send(calls.grant({ ID: ++lastId, TTL: seconds })), "leaseGrant")?.id;
}

/** Two keys, which must end in one revision. */
async function attachKeys(client: Client, id: bigint): Promise<void> {
  const success = ["a", "b"].map((name) => putting(client.putOf(`${KEYS.leases}${id}/${name}`, id)));
  await client.send(calls.txn({ success }));
}

/** Renews each lease for a while. Then revokes it, or asks for its remaining time until it has expired. */
export async function useLeases(client: Client): Promise<void> {
  const { random, site } = client;
  while (!site.isStopping) {
    const seconds = random.between(2, 3);
    const id = await grant(client, seconds);
    if (id === undefined) continue;
    await attachKeys(client, id);
    for (let left = random.pick([0, 1, 2, 8]); left > 0 && !site.isStopping; left--) {
      await sleep(random.real(0, seconds * 500));
      if (responseOf(await client.send(calls.keepAlive({ ID: id })), "leaseKeepAlive")?.ttlSeconds === 0) break;
    }
    if (random.chance(0.2)) await client.send(calls.revoke({ ID: id }));
    for (let left = 12; left > 0 && !site.isStopping; left--) {
      if (responseOf(await client.send(calls.timeToLive({ ID: id })), "leaseTimeToLive")?.ttlSeconds === -1) break;
      await sleep(random.real(0, 800));
    }
  }
}

/** Keeps one lease by asking all members, so that the leader gets the renewals whenever clients can reach it. */
export async function keepSteadily(site: Site): Promise<void> {
  const owner = new Client(site, STEADY);
  while (!site.isStopping) {
    const id = await grant(owner, STEADY_SECONDS);
    if (id === undefined) continue;
    let isLost = false;
    const renew = async (client: Client): Promise<void> => {
      if (responseOf(await client.send(calls.keepAlive({ ID: id })), "leaseKeepAlive")?.ttlSeconds === 0) isLost = true;
    };
    await Promise.all([
      attachKeys(owner, id),
      atEveryMember(site, STEADY, STEADY_EVERY_MS, renew, () => isLost || site.isStopping),
    ]);
  }
}

/** Reads the keys of leases until there are none. The checker judges how long that took. */
export async function awaitExpiries(client: Client): Promise<void> {
  for (const from = now(); now() - from < PATIENCE_MS; await sleep(200)) {
    const outcome = await client.send(
      calls.range({ key: KEYS.leases, rangeEnd: `${KEYS.leases}\xff`, countOnly: true }),
    );
    if (responseOf(outcome, "range")?.count === 0) return;
  }
}

/** Takes a lock of the lock service, and writes with its fencing token. */
export async function useLock(client: Client, lock: string): Promise<void> {
  while (!client.site.isStopping) {
    const lease = await grant(client, LOCK_SECONDS);
    if (lease === undefined) continue;
    const name = `${KEYS.locks}${lock}`;
    const result = await client.other("lock", name, rpcs.LockLock, { name, lease });
    if ("response" in result) await hold(client, lock, result.response.key, lease);
    await client.send(calls.revoke({ ID: lease }));
  }
}

async function hold(client: Client, lock: string, key: string, lease: bigint): Promise<void> {
  const { random, site } = client;
  const token = responseOf(await client.send(calls.range({ key })), "range")?.kvs[0]?.createRevision;
  const from = now();
  const seconds = responseOf(await client.send(calls.keepAlive({ ID: lease })), "leaseKeepAlive")?.ttlSeconds;
  if (token === undefined || !seconds) return;
  const member = client.link.member;
  for (let left = random.between(1, 3); left > 0; left--) {
    // Now and then the holder oversleeps its lease, and writes as if it still had the lock.
    await sleep(random.chance(0.02) && !site.isStopping ? seconds * 1_000 + 1_000 : random.real(0, 150));
    await client.send(
      calls.txn({
        compare: [{ key, rangeEnd: "", result: 0, target: 1, targetUnion: { kind: "createRevision", value: token } }],
        success: [putting(client.putOf(`${KEYS.fenced}${lock}`, 0n, `${token} ${client.unique()}`))],
        failure: [],
      }),
    );
  }
  const until = Math.min(now(), from + seconds * 1_000);
  site.record({ kind: "hold", client: client.name, member, lock, token, from, until });
}
