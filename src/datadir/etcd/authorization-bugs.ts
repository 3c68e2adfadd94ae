/**
 * Older releases of etcd apply some transactions that a user may not do. Quorate refuses them. So with authentication, the
 * data of both could become different. The data of an etcd does not contain its patch version, so the running members are
 * asked for theirs.
 */

import { hexId } from "../../api/ids.ts";
import type { PeerResponse } from "../../peer/transport.ts";
import { PeerCallError } from "../../peer/transport.ts";
import type { EtcdMember } from "./etcd-member.ts";

export type AskPeer = (url: string, path: string, timeoutMs: number) => Promise<PeerResponse>;

/** The first patch versions of 3.5 and 3.6 that check nested transactions and all fields of their puts. */
const FIXED: Readonly<Record<string, number>> = { "3.5": 30, "3.6": 11 };
const ASK_MS = 2_000;

/** Returns what the user has to do before this member can be adopted. */
export async function oldMembers({ nodeID, cluster, isAuthEnabled }: EtcdMember, askPeer: AskPeer): Promise<string[]> {
  if (!isAuthEnabled) return [];
  const others = cluster.members().filter(({ id }) => id !== nodeID);
  const found = await Promise.all(
    others.map(async ({ id, name, peerURLs }) => {
      const versions = await Promise.all(peerURLs.map((url) => versionAt(url, askPeer)));
      const old = versions.find((version) => version !== undefined && hasBugs(version));
      return old === undefined ? [] : [`${name || hexId(id)} (${old})`];
    }),
  );
  const names = found.flat();
  if (names.length === 0) return [];
  return [
    `authentication is enabled, and these members run releases of etcd that apply transactions without checking all ` +
      `permissions: ${names.join(", ")}. The data of the members could become different. Upgrade them to 3.5.30, 3.6.11 or ` +
      "newer first",
  ];
}

async function versionAt(url: string, askPeer: AskPeer): Promise<string | undefined> {
  try {
    const { status, body } = await askPeer(url, "/version", ASK_MS);
    const found = status === 200 ? /"etcdserver":"([\d.]+)/.exec(body.toString("latin1")) : null;
    return found?.[1];
  } catch (error) {
    // The member does not run, so its version is not known.
    if (!(error instanceof PeerCallError)) throw error;
    return undefined;
  }
}

function hasBugs(version: string): boolean {
  const [major, minor, patch = 0] = version.split(".").map(Number);
  const fixed = FIXED[`${major}.${minor}`];
  return fixed !== undefined && patch < fixed;
}
