/** Compares the keys and their history on all running members of a cluster, as a client. */

import type { Client } from "@grpc/grpc-js";
import { rpcs } from "../../proto/generated/services.ts";
import { grpcErrorText } from "../client/channel.ts";
import { callUnary, openGrpcClient } from "../client/grpc-client.ts";
import type { User } from "../client/login.ts";
import type { TlsContext } from "../platform/tls/tls-context.ts";
import { loginAdvice } from "./cluster-access.ts";

const ANSWER_MS = 10_000;
/** Hashing a large store takes long. */
const HASH_MS = 120_000;
const KEEPALIVE = { keepaliveMs: 10_000, keepaliveTimeoutMs: 10_000 };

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
  readonly secureContext: TlsContext;
  /** Only needed while authentication is enabled. */
  readonly user: User | undefined;
}

interface Target {
  readonly member: string;
  readonly client: Client;
}

/**
 * Asks all members for their hash at the latest revision that all of them have, and that is not after `latest`. Rejects if
 * no endpoint responds.
 */
export async function hashesOfCluster(access: ClusterAccess, latest: number): Promise<ClusterHashes> {
  const clients: Client[] = [];
  const open = (endpoint: string): Client => {
    const client = openGrpcClient(endpoint, { secureContext: access.secureContext, ...KEEPALIVE });
    clients.push(client);
    return client;
  };
  try {
    const { clusterId, token, members } = await firstAnswer(access, open);
    const failures: string[] = [];
    /** Leaves out the members that fail. */
    const askEach = async <Answer>(targets: readonly Target[], ask: (client: Client) => Promise<Answer>) => {
      const answers = targets.map(async ({ member, client }) => {
        try {
          return [{ member, client, ...(await ask(client)) }];
        } catch (error) {
          failures.push(`${member}: ${grpcErrorText(error)}`);
          return [];
        }
      });
      return (await Promise.all(answers)).flat();
    };
    const started = members.map(({ name, url }) => ({ member: `${name} (${url})`, client: open(url) }));
    const running = await askEach(started, (client) =>
      callUnary(client, rpcs.MaintenanceStatus, {}, { timeoutMs: ANSWER_MS, token }),
    );
    const revision = Math.min(latest, ...running.map(({ header }) => header?.revision ?? 0));
    const hashes = await askEach(running, (client) =>
      callUnary(client, rpcs.MaintenanceHashKV, { revision }, { timeoutMs: HASH_MS, token }),
    );
    return { clusterId, revision, hashes, failures };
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
