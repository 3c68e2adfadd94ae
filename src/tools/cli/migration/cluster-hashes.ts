/** Compares the keys and their history on all running members of a cluster, as a client. */

import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import type { Endpoint } from "../../../client/endpoint.ts";
import { isSecureUrl } from "../../../platform/network/address.ts";
import { loginAdvice } from "../connection/cluster-access.ts";
import type { Access, Session } from "../connection/session.ts";
import { messageOf } from "../failure.ts";

/** Hashing a large store takes long. */
const HASH_MS = 120_000;

export interface KeyHash {
  readonly member: string;
  readonly hash: number;
  /** Only hashes with the same value can be compared. */
  readonly compactRevision: number;
}

export interface ClusterHashes {
  readonly clusterId: bigint;
  readonly revision: number;
  readonly hashes: readonly KeyHash[];
  /** Why the other members have no hash. */
  readonly failures: readonly string[];
}

export interface ClusterAccess {
  readonly endpoints: readonly string[];
  readonly session: Session;
  readonly access: Access;
}

interface Target {
  readonly member: string;
  readonly connection: Connection;
  readonly endpoint: Endpoint;
}

/**
 * Asks all members for their hash at the latest revision that all of them have, and that is not after `latest`. Rejects if
 * no endpoint responds.
 */
export async function hashesOfCluster(cluster: ClusterAccess, latest: number): Promise<ClusterHashes> {
  const { session, access } = cluster;
  const { clusterId, members, isSecure } = await firstAnswer(cluster);
  const exposed = members.filter(({ url }) => isSecure && access.user !== undefined && !isSecureUrl(url));
  const failures = exposed.map(({ name, url }) => `${name} (${url}): it would get your login without TLS`);
  /** Leaves out the members that fail. */
  const askEach = async <Answer>(targets: readonly Target[], ask: (target: Target) => Promise<Answer>) => {
    const answers = targets.map(async (target) => {
      try {
        return [{ ...target, ...(await ask(target)) }];
      } catch (error) {
        failures.push(`${target.member}: ${messageOf(error)}`);
        return [];
      }
    });
    return (await Promise.all(answers)).flat();
  };
  const started = await Promise.all(
    members
      .filter((member) => !exposed.includes(member))
      .map(async ({ name, url }) => ({ member: `${name} (${url})`, ...(await session.openMember(url, access)) })),
  );
  const running = await askEach(started, ({ connection, endpoint }) =>
    connection.callAt(endpoint, rpcs.MaintenanceStatus, {}),
  );
  const revision = Math.min(latest, ...running.map(({ header }) => header?.revision ?? 0));
  const hashes = await askEach(running, ({ connection, endpoint }) =>
    connection.callAt(endpoint, rpcs.MaintenanceHashKV, { revision }, { timeoutMs: HASH_MS }),
  );
  return { clusterId, revision, hashes, failures };
}

/** Returns what the cluster says about itself, from the first endpoint that responds. */
async function firstAnswer({ endpoints, session, access }: ClusterAccess) {
  const failures: string[] = [];
  for (const address of endpoints) {
    try {
      const { connection, endpoint } = await session.openMember(address, access);
      const { header, members } = await connection.callAt(endpoint, rpcs.ClusterMemberList, {});
      // A URL that several members advertise may lead to any of them.
      const isOwn = (url: string) => members.filter(({ clientURLs }) => clientURLs.includes(url)).length === 1;
      const started = members.flatMap(({ name, clientURLs }) => {
        const url = clientURLs.find(isOwn) ?? clientURLs[0];
        return url === undefined ? [] : [{ name, url }];
      });
      return { clusterId: header?.clusterId ?? 0n, members: started, isSecure: isSecureUrl(endpoint.address) };
    } catch (error) {
      failures.push(`${address}: ${messageOf(error)}`);
    }
  }
  const why = failures.join("; ");
  throw new Error(`no endpoint gives its members: ${why}${loginAdvice(why)}`);
}

/**
 * Returns the members whose hash differs from that of most others. If there is no such majority, returns all of them.
 * Hashes after different compactions are not compared.
 */
export function differingMembers(hashes: readonly KeyHash[]): readonly string[] {
  const different = new Set<string>();
  for (const compactRevision of new Set(hashes.map((each) => each.compactRevision))) {
    const comparable = hashes.filter((each) => each.compactRevision === compactRevision);
    const count = (hash: number): number => comparable.filter((each) => each.hash === hash).length;
    for (const { member, hash } of comparable) if (count(hash) <= comparable.length / 2) different.add(member);
  }
  return [...different];
}
