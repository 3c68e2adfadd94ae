/** Steps that the schedules in this folder share. */
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ApiError } from "../../../src/api/errors.ts";
import type { PeerHttpAnswer } from "../../../src/server/peer/transport.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import type { Host, Hosts } from "../../server/member/timeline/branch-scene.ts";
import type { Stage } from "../joining/stage.ts";
import { peerUrl } from "../sim-network.ts";

export const joining = (...initialMembers: number[]): string[] => [
  `--join=${initialMembers.map((number) => peerUrl(number))}`,
  "--join-token-file=/token",
];

/** Returns the leader first. */
export async function startAll(hosts: Hosts): Promise<Hosts> {
  for (const host of hosts) host.start();
  for (const host of hosts) await host.serves();
  return hosts.toSorted((a, b) => Number(b.isLeader) - Number(a.isLeader)) as Hosts;
}

export function restartEmpty(host: Host, ...flags: string[]): void {
  host.kill();
  host.pod.disk = new MemoryDisk();
  host.start(...flags);
}

export async function tryPut(
  { server }: Host,
  key: string,
  value = Buffer.alloc(0),
): Promise<"acknowledged" | "failed"> {
  try {
    await server.propose({ put: PutRequest.create({ key, value }) }, PATIENT);
    return "acknowledged";
  } catch (error) {
    if (error instanceof ApiError) return "failed";
    throw error;
  }
}

/** Members that start after this call serve the route with `answer`, if it returns something. */
export function intercept({ network }: Stage, route: string, answer: () => PeerHttpAnswer | undefined): void {
  const open = network.open.bind(network);
  network.open = (host, owner, env, identity, callbacks) => {
    const handle = must(callbacks.handle, "a member has routes").bind(callbacks);
    const instead: typeof handle = async (method, path, ...rest) =>
      (path === route ? answer() : undefined) ?? handle(method, path, ...rest);
    return open(host, owner, env, identity, Object.assign(callbacks, { handle: instead }));
  };
}
