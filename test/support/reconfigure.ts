import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, type Exit, type MemberProcess, memberAt, type Place, quorate } from "./cluster.ts";
import { etcdctl, tryEtcdctl } from "./etcdctl.ts";
import { freePorts } from "./ports.ts";

const PATIENCE_MS = 60_000;

/**
 * The log is cut every few hundred puts, and almost nothing of it is kept. So a member that was down needs a snapshot.
 */
export const SHORT_LOG = [
  "--max-wals=1",
  "--wal-segment-bytes=65536",
  "--snapshot-catchup-entries=20",
  "--backend-batch-interval=20ms",
];

/** Changes of the membership do not wait until the members have been connected for five seconds. New members inherit it. */
export const NOT_STRICT = "--strict-reconfig-check=false";

/** Repeats a command that is refused until members have been connected for some time, or until a learner has caught up. */
export async function patiently(endpoints: readonly string[], ...words: string[]): Promise<string> {
  const deadline = Date.now() + PATIENCE_MS;
  for (;;) {
    const { code, stdout, stderr } = await tryEtcdctl(endpoints, ...words);
    if (code === 0) return stdout;
    if (!/etcdserver: unhealthy cluster|in sync with leader/.test(stderr) || Date.now() > deadline) {
      throw new Error(`etcdctl ${words.join(" ")}: exit ${code}\n${stdout}${stderr}`);
    }
    await sleep(500);
  }
}

/**
 * Adds a member like an operator: `member add`, and a start with its output. Does not wait for the new process. With
 * `secureFlags`, the member has https:// addresses.
 */
export async function addMember(
  cluster: Cluster,
  name: string,
  options: {
    learner?: boolean;
    extraFlags?: readonly string[];
    binary?: string | undefined;
    secureFlags?: (place: Place) => readonly string[];
  } = {},
): Promise<MemberProcess> {
  const [client, peer] = (await freePorts(2)) as [number, number];
  const { secureFlags, extraFlags = [] } = options;
  const scheme = secureFlags === undefined ? "http" : "https";
  const words = ["member", "add", name, `--peer-urls=${scheme}://127.0.0.1:${peer}`];
  const printed = await patiently(endpointsOf(cluster), ...words, ...(options.learner === true ? ["--learner"] : []));
  const initial = /ETCD_INITIAL_CLUSTER="([^"]+)"/.exec(printed)?.[1];
  if (initial === undefined) throw new Error(`member add printed ${printed}`);
  const place = { name, client, peer };
  return joining(cluster, place, initial, { ...options, extraFlags: [...(secureFlags?.(place) ?? []), ...extraFlags] });
}

export function joining(
  cluster: Cluster,
  place: Place,
  initial: string,
  options: { extraFlags?: readonly string[]; binary?: string | undefined } = {},
): MemberProcess {
  const inherited = cluster.member(0).flags.filter((flag) => flag === NOT_STRICT);
  const flags = ["--initial-cluster-state=existing", ...inherited, ...(options.extraFlags ?? [])];
  const member = memberAt(cluster.directory, place, initial, flags, options.binary ?? quorate);
  cluster.include(member);
  member.start();
  return member;
}

export async function idOf(cluster: Cluster, member: MemberProcess): Promise<string> {
  // A learner does not serve this request, so only the other members are asked.
  const others = cluster.members.filter((other) => other !== member && other.running).map(({ endpoint }) => endpoint);
  const asked = others.length > 0 ? others : [member.endpoint];
  for (const line of (await etcdctl(asked, "member", "list")).split("\n")) {
    const [id, , , peers] = line.split(", ");
    if (id !== undefined && peers === member.peerUrl) return id;
  }
  throw new Error(`${member.name} is no member`);
}

/** Removes a member, and waits until its process ends by itself. */
export async function removeMember(cluster: Cluster, member: MemberProcess): Promise<Exit> {
  const others = cluster.members.filter((other) => other !== member && other.running);
  const endpoints = others.map((other) => other.endpoint);
  await patiently(endpoints, "member", "remove", await idOf(cluster, member));
  cluster.exclude(member);
  return await member.exited();
}

export function endpointsOf(cluster: Cluster): string[] {
  return cluster.members.filter((member) => member.running).map((member) => member.endpoint);
}
