import type { SnapshotMessage } from "../../../src/server/peer/transport.ts";
import type { Applied, Cluster, ClusterMember } from "../../../src/server/state/machine.ts";

/** `state` is "waiting" until it becomes the value or the error of the promise. */
export function track(promise: Promise<unknown> | undefined): { state: unknown } {
  const seen: { state: unknown } = { state: "waiting" };
  const settle = (outcome: unknown) => Object.assign(seen, { state: outcome });
  promise?.then(settle, settle);
  return seen;
}

/** A promise that the test resolves. */
export function gate(): Promise<void> & { open(): void } {
  let open = (): void => undefined;
  return Object.assign(new Promise<void>((resolve) => (open = resolve)), { open });
}

export function memberOf(id: bigint, fields: Partial<ClusterMember> = {}): ClusterMember {
  return { id, name: `m${id}`, peerURLs: [`http://m${id}:1`], clientURLs: [], role: "voter", ...fields };
}

export function clusterOf(members: () => readonly ClusterMember[]): Cluster {
  return { members, member: (id) => members().find((member) => member.id === id) } as Cluster;
}

/** The outcome of an entry that changes nothing, except for `fields`. */
export function appliedWith(fields: Partial<Applied>): Applied {
  const nothing = { result: { kind: "none" }, events: [], leases: [], confChange: undefined, auth: undefined } as const;
  return {
    index: 1,
    revision: 1,
    requestId: 0n,
    command: undefined,
    leaderEntry: false,
    earlierEvents: 0,
    ...nothing,
    ...fields,
  };
}

/** From member 2 to member 1, which are the only voters. */
export function snapshotAt(index: number, term: number): SnapshotMessage {
  const metadata = { index, term, confState: { voters: [1n, 2n], learners: [] } };
  return { type: "MsgSnap", from: 2n, to: 1n, term, snapshot: { metadata, data: new Uint8Array(0) } };
}
