/** The inputs of `decide` that replicas add to those of situations.ts. */
import type { Finding } from "../../../src/server/lifecycle/inspect.ts";
import type { Presence } from "../../../src/server/lifecycle/joining/messages.ts";
import { configWith } from "../datadir/machine.ts";
import {
  BIRTH,
  disksOf,
  INITIAL_MEMBERS,
  OTHER_TIMELINE,
  type Peer,
  peersAt,
  process,
  record,
  running,
  settingsOf,
  TIMELINE,
  telling,
  unstarted,
  url,
} from "./situations.ts";

const replica = (n: number) => ({ ...record(n), role: "replica" as const });

function promoted(n: number, options: Parameters<typeof running>[1], superseded = TIMELINE): Peer {
  const timeline = { id: OTHER_TIMELINE, origin: "forced", supersedes: [superseded] };
  return telling(running(n, { claim: OTHER_TIMELINE, ...options }), {
    timeline,
    birth: { ...BIRTH, source: superseded },
  });
}

export function sitePeersAt(n: number, own: number): Record<string, Peer> {
  const { down, empty, opens, leads, ...others } = peersAt(n, own);
  const members = [record(n), replica(own)];
  const demoted = { ...replica(own), roleChanges: 1 };
  return {
    down,
    empty,
    opens,
    leads,
    "is its clone": others["is its clone"],
    "waits with --replica": process(n, { application: { mayReplace: false, asReplica: true } }),
    "waits for a second voter": running(n, { leader: 0, members: [record(n), { ...unstarted(own), id: 99n }] }),
    "is too old": { ...leads, presence: { ...(leads.presence as Presence), hasReplicaFlag: undefined } },
    "is a replica without a leader": running(n, { leader: 0, members: [record(own), replica(n)] }),
    "has changed a role": running(n, { members: [record(n), demoted] }),
    "was promoted": promoted(n, { members }),
    "was promoted, and has no leader": promoted(n, { members, leader: 0 }),
    "was promoted without it": promoted(n, { members: [record(n)] }),
    "has superseded another timeline": promoted(n, { members }, "c".repeat(16)),
  };
}

export function replicaDisksOf(own: number): Record<string, Finding> {
  const disks = disksOf(own);
  const members = INITIAL_MEMBERS.map((n) => (n === own ? replica(n) : record(n)));
  return {
    ...disks,
    replica: { ...disks.intact, members, latestMembers: members },
    following: { ...disks.damaged, members: [], historyId: OTHER_TIMELINE, isFollowing: true },
    retired: { ...disks.intact, isSuperseded: true },
  };
}

export function replicaSettingsOf(own: number) {
  const flags = [`--name=m${own}`, `--initial-advertise-peer-urls=${url(own)}`, `--join=${INITIAL_MEMBERS.map(url)}`];
  return { join: settingsOf(own).join, replica: configWith(...flags, "--join-token-file=/token", "--replica") };
}
