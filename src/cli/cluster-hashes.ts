/** Compares the keys and their history on all running members of a cluster, as a client. */

import type { Client } from "@grpc/grpc-js";
import { rpcs } from "../../proto/generated/services.ts";
import { grpcErrorText } from "../connect/channel.ts";
import { callUnary, openGrpcClient } from "../connect/grpc-client.ts";
import type { TlsContext } from "../platform/tls/tls-context.ts";
import { type Login, loginAdvice } from "./login.ts";

const ANSWER_MS = 10_000;
/** Hashing a large store takes long. */
const HASH_MS = 120_000;
const KEEPALIVE_MS = 10_000;

export interface KeyHash {
  /** Names the member in messages. */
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
  readonly secureContext: TlsContext;
  /** Only needed while authentication is enabled. */
  readonly user: Login | undefined;
}

interface Running {
  readonly member: string;
  readonly client: Client;
  readonly revision: number;
}

/**
 * Asks all members for their hash at the latest revision that all of them have, and that is not after `latest`. Rejects if
 * no endpoint responds.
 */
export async function hashesOfCluster(access: ClusterAccess, latest: number): Promise<ClusterHashes> {
  const clients: Client[] = [];
  const open = (endpoint: string): Client => {
    const { secureContext } = access;
    const client = openGrpcClient(endpoint, {
      secureContext,
      keepaliveMs: KEEPALIVE_MS,
      keepaliveTimeoutMs: KEEPALIVE_MS,
    });
    clients.push(client);
    return client;
  };
  try {
    const { clusterId, token, members } = await firstAnswer(access, open);
    const failures: string[] = [];
    const orFailure = async <T>(member: string, work: Promise<T>): Promise<T[]> =>
      await work.then(
        (result) => [result],
        (error: unknown) => {
          failures.push(`${member}: ${grpcErrorText(error)}`);
          return [];
        },
      );
    const asked = members.map(({ name, url }) => {
      const member = `${name} (${url})`;
      const client = open(url);
      const status = callUnary(client, rpcs.MaintenanceStatus, {}, { timeoutMs: ANSWER_MS, token });
      return orFailure(
        member,
        status.then(({ header }): Running => ({ member, client, revision: header?.revision ?? 0 })),
      );
    });
    const running = (await Promise.all(asked)).flat();
    const revision = Math.min(latest, ...running.map((each) => each.revision));
    const hashes = running.map(({ member, client }) => {
      const answer = callUnary(client, rpcs.MaintenanceHashKV, { revision }, { timeoutMs: HASH_MS, token });
      return orFailure(
        member,
        answer.then(({ hash, compactRevision }): KeyHash => ({ member, hash, compactRevision })),
      );
    });
    return { clusterId, revision, hashes: (await Promise.all(hashes)).flat(), failures };
  } finally {
    for (const client of clients) client.close();
  }
}

/** Returns the login, and what the cluster says about itself, from the first endpoint that responds. */
async function firstAnswer({ endpoints, user }: ClusterAccess, open: (endpoint: string) => Client) {
  const failures: string[] = [];
  for (const endpoint of endpoints) {
    const options = { timeoutMs: ANSWER_MS };
    try {
      const client = open(endpoint);
      const token = user && (await callUnary(client, rpcs.AuthAuthenticate, user, options)).token;
      const { header, members } = await callUnary(client, rpcs.ClusterMemberList, {}, { ...options, token });
      const started = members.flatMap(({ name, clientURLs: [url] }) => (url === undefined ? [] : [{ name, url }]));
      return { clusterId: header?.clusterId ?? 0n, token, members: started };
    } catch (error) {
      failures.push(`${endpoint}: ${grpcErrorText(error)}`);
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
