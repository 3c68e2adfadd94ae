/** Finds out whether the other members of an etcd's cluster can work with Quorate. Only reads from their peer ports. */
import { type MemberRecord, StoredJsonError } from "../../../../storage/stored-json.ts";
import { hexId } from "../../../api/ids.ts";
import { compareVersions, NEWEST_ETCD_VERSION } from "../../../api/versions.ts";
import { PeerCallError } from "../../peer/transport.ts";
import { type JoinDeps, parseMembersResponse } from "../start/join.ts";
import type { EtcdMember } from "./etcd-member.ts";
import { isDecided, isOldEtcd, oldEtcdAmong, oldEtcdRefusal, type PeerVersions, parseVersions } from "./old-etcd.ts";

type AskPeer = JoinDeps["askPeer"];

export interface PeerCheck {
  readonly answers: readonly PeerVersions[];
  /** The other peers, each with the reason why its version is not known. */
  readonly failures: readonly string[];
  readonly obstacles: readonly string[];
}

const ASK_MS = 2_000;
/** The first patch versions of 3.5 and 3.6 that check nested transactions and all fields of their puts. */
const FIXED: Readonly<Record<string, number>> = { "3.5": 30, "3.6": 11 };

/** A peer that gives no answer is no obstacle, because a whole cluster can be adopted while it is stopped. */
export async function checkPeers(member: EtcdMember, askPeer: AskPeer): Promise<PeerCheck> {
  const outcomes = await Promise.all(member.peers.map((peer) => ask(peer, member.clusterID, askPeer)));
  const answers = outcomes.filter((outcome) => typeof outcome !== "string");
  const obstacles: string[] = [];
  const old = member.peers.length === 0 ? undefined : (oldEtcdAmong(answers) ?? oldEtcdIn(member));
  if (old !== undefined) obstacles.push(oldEtcdRefusal(old));
  const newer = answers.find(({ cluster }) => cluster && compareVersions(cluster, NEWEST_ETCD_VERSION) > 0);
  if (newer !== undefined) {
    obstacles.push(
      `${newer.name} says that the cluster has version ${newer.cluster}, and this version of Quorate supports clusters up ` +
        `to ${NEWEST_ETCD_VERSION}: use a newer one`,
    );
  }
  const lax = answers.filter(skipsPermissionChecks).map(({ name, server }) => `${name} (${server})`);
  if (member.isAuthEnabled && lax.length > 0) {
    obstacles.push(
      `authentication is enabled, and these members run releases of etcd that apply transactions without checking all ` +
        `permissions: ${lax.join(", ")}. The data of the members could become different. Upgrade them to 3.5.30, 3.6.11 or ` +
        "newer first",
    );
  }
  return { answers, failures: outcomes.filter((outcome) => typeof outcome === "string"), obstacles };
}

/** Returns the evidence for `oldEtcdRefusal`, if the data has any. */
export function oldEtcdIn({ committed: { version, downgrade }, isOldDatabase }: EtcdMember): string | undefined {
  if (!isDecided(version)) return isOldDatabase ? "the database has the format of etcd 3.4" : undefined;
  if (isOldEtcd(version)) return `the cluster has version ${version}`;
  if (!downgrade.enabled || !isOldEtcd(downgrade.targetVersion)) return undefined;
  return `a downgrade to ${downgrade.targetVersion} is enabled (quorate downgrade cancel ends it)`;
}

function skipsPermissionChecks({ server = "" }: PeerVersions): boolean {
  const [major, minor, patch = 0] = server.split(".").map(Number);
  return patch < (FIXED[`${major}.${minor}`] ?? 0);
}

/** Returns the versions of the peer, or why none of its URLs gives them. */
async function ask(peer: MemberRecord, clusterId: bigint, askPeer: AskPeer): Promise<PeerVersions | string> {
  const name = peer.name || hexId(peer.id);
  const outcomes = await Promise.all(peer.peerURLs.map((url) => versionsAt(url, clusterId, askPeer)));
  const versions = outcomes.find((outcome) => typeof outcome !== "string");
  return versions === undefined ? `${name}: ${outcomes.join("; ")}` : { name, ...versions };
}

async function versionsAt(url: string, clusterId: bigint, askPeer: AskPeer) {
  try {
    const { status, body } = await askPeer(url, "/version", ASK_MS);
    const versions = parseVersions(body.toString("latin1"));
    if (status !== 200 || versions.server === undefined) return `${url} answers with status ${status} and no version`;
    const found = await clusterIdAt(url, askPeer);
    // A version may be an obstacle, so it counts unless it is known to be that of a stranger.
    if (found === undefined || found === clusterId) return versions;
    return `${url} belongs to another cluster, ${hexId(found)}`;
  } catch (error) {
    if (!(error instanceof PeerCallError)) throw error;
    return error.message.trim();
  }
}

async function clusterIdAt(url: string, askPeer: AskPeer): Promise<bigint | undefined> {
  try {
    return parseMembersResponse(await askPeer(url, "/members", ASK_MS)).clusterId;
  } catch (error) {
    if (error instanceof StoredJsonError || error instanceof PeerCallError) return undefined;
    throw error;
  }
}
