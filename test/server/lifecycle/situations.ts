/** Builds the inputs of `decide` for one of three initial members. */

import { clusterIdOf, hexId, memberIdOf } from "../../../src/api/ids.ts";
import type { Config } from "../../../src/server/config/config.ts";
import type { Meeting, Situation } from "../../../src/server/lifecycle/decisions/actions.ts";
import type { Finding } from "../../../src/server/lifecycle/inspect.ts";
import { type Answer, isPresence, NoReply, type Presence } from "../../../src/server/lifecycle/joining/messages.ts";
import { isFollowing } from "../../../src/server/lifecycle/survey.ts";
import { describeProcess, listedMembers } from "../../../src/server/recovery/describe.ts";
import type { BirthState, Source } from "../../../src/server/recovery/source.ts";
import type { MemberRole } from "../../../storage/member-role.ts";
import { configWith } from "../datadir/machine.ts";

export const INITIAL_MEMBERS = [1, 2, 3];
export const url = (n: number) => `http://m${n}:2380`;
const IDS = [0, 1, 2, 3, 4, 5].map((n) => memberIdOf([url(n)], "etcd-cluster"));
export const id = (n: number) => IDS[n] as bigint;
export const CLUSTER = clusterIdOf(INITIAL_MEMBERS.map(id));
export const [TIMELINE, OTHER_TIMELINE, NEW_ID] = ["a".repeat(16), "b".repeat(16), 77n];

export const record = (n: number) => ({
  id: id(n),
  name: `m${n}`,
  peerURLs: [url(n)],
  clientURLs: ["x"],
  role: "voter" as MemberRole,
});
export const unstarted = (n: number) => ({ ...record(n), name: "", clientURLs: [] as string[] });

export interface Peer {
  readonly presence: Answer;
  readonly list?: {
    clusterId: bigint;
    claim: string | undefined;
    members: ReturnType<typeof record>[];
    lacksLog?: boolean | undefined;
  };
  /** Undefined if the process does not tell what data it has. */
  readonly source?: Source;
}

const EXTENT = { revision: 5, index: 9, term: 2, unapplied: 0, lacks: [] };

/** Of a timeline that has replaced the initial members. */
export const BIRTH: BirthState = {
  stage: "born",
  source: TIMELINE,
  revision: 2e9,
  replaces: INITIAL_MEMBERS.map((n) => ({ name: `m${n}`, urls: [url(n)] })),
};

export const telling = <T extends { source: Source }>(peer: T, more: Partial<Source>): T => ({
  ...peer,
  source: { ...peer.source, ...more },
});

export function process(n: number, more: Partial<Presence> = {}): { presence: Presence; source: Source } {
  const initialMembers = INITIAL_MEMBERS.map(url);
  const { phase = "empty", founders = initialMembers } = more;
  const kind = phase === "empty" ? "empty" : phase === "starting" ? "busy" : "offline";
  return {
    source: { kind, name: `m${n}`, urls: [url(n)], configuredUrls: founders },
    presence: {
      processId: `p${n}`,
      name: `m${n}`,
      urls: [url(n)],
      founders: initialMembers,
      phase: "empty",
      orders: 0,
      hasReplicaFlag: false,
      ...more,
    },
  };
}

export function running(
  n: number,
  {
    leader = n,
    members = INITIAL_MEMBERS.map(record),
    claim = TIMELINE,
    clusterId = CLUSTER,
    founders = INITIAL_MEMBERS,
  } = {},
): Required<Peer> {
  const view = {
    clusterId: hexId(clusterId),
    historyId: claim,
    memberId: hexId(id(n)),
    leaderId: leader === 0 ? undefined : hexId(id(leader)),
    records: members.map((each) => ({ ...each, id: hexId(each.id), urls: each.peerURLs })),
    surplus: [],
    lastTerm: 2,
    lastIndex: 9,
    appliedIndex: 9,
  };
  const phase = claim === "new" ? "empty" : "running";
  const data = {
    kind: "running",
    extent: EXTENT,
    clusterId: view.clusterId,
    memberId: view.memberId,
    timeline: { id: claim },
    members: listedMembers(members),
    hasLeader: leader !== 0,
  } as const;
  return {
    ...telling(process(n, { phase, view, founders: founders.map(url) }), phase === "empty" ? {} : data),
    list: { clusterId, claim, members, lacksLog: false },
  };
}

/** What initial member `own` can meet at the address of initial member `n`. */
export function peersAt(n: number, own: number) {
  const rest = INITIAL_MEMBERS.filter((each) => each !== own).map(record);
  const forced = running(n, { claim: OTHER_TIMELINE, members: [record(n)] });
  return {
    down: { presence: new NoReply("silent", "does not answer (refused)") },
    nonsense: { presence: new NoReply("unusable", "does not answer like a member (status 200)") },
    empty: process(n, { archive: "empty" }),
    "empty, archive not read": process(n, { archive: "unknown" }),
    "empty, archive used": process(n, { archive: "used" }),
    "has just bootstrapped": running(n, { leader: 0, members: INITIAL_MEMBERS.map(unstarted), claim: "new" }),
    "has another --join": process(n, { founders: [url(n)] }),
    "is another machine": process(4),
    opens: process(n, { phase: "starting" }),
    "waits with remains": process(n, { phase: "waiting" }),
    leads: running(n),
    "lacks its last entry": { ...running(n), list: { ...running(n).list, lacksLog: true } },
    "does not tell its log": { ...running(n), list: { ...running(n).list, lacksLog: undefined } },
    "has no leader": running(n, { leader: 0 }),
    "has grown": running(n, { members: [1, 2, 3, 4].map(record) }),
    "has removed it": running(n, { members: rest }),
    "has added it again": running(n, { members: [...rest, { ...unstarted(own), id: NEW_ID }] }),
    "has another history": running(n, { claim: OTHER_TIMELINE }),
    // Each address has its own. One cluster at both would be the one that --join names.
    "is another cluster": running(n, {
      claim: OTHER_TIMELINE,
      clusterId: BigInt(n),
      founders: [n, 5],
      members: [n, 5].map(record),
    }),
    "was forced without it": telling(forced, { birth: { ...BIRTH, isAlone: true } }),
    "is its clone": running(own),
    "is an etcd": {
      presence: new NoReply("unusable", "runs without --join"),
      list: { ...running(n).list, claim: undefined },
      source: {
        ...running(n).source,
        kind: "unknown",
        timeline: undefined,
        extent: undefined,
        configuredUrls: undefined,
      },
    },
  } satisfies Record<string, Peer>;
}

export function disksOf(own: number) {
  const known = {
    ids: { nodeID: id(own), clusterID: CLUSTER },
    historyId: TIMELINE,
    members: INITIAL_MEMBERS.map(record),
  };
  const intact = {
    ...known,
    kind: "intact",
    isOnlyVoter: false,
    isUnborn: false,
    lastIndex: 9,
    removedIds: [],
    latestMembers: INITIAL_MEMBERS.map((each) => record(each)),
    isSuperseded: false,
    isNamedCorrupt: false,
    tornForceAt: undefined,
    isRaisePending: false,
  } as const;
  const damaged = { kind: "damaged", cause: "a cause", formerCopies: 0, isTried: false } as const;
  return {
    empty: { kind: "empty" },
    etcd: { kind: "etcd" },
    intact,
    "only voter": { ...intact, isOnlyVoter: true, members: [record(own)], latestMembers: [record(own)] },
    damaged: { ...known, ...damaged },
    "still damaged": { ...known, ...damaged, isTried: true },
    "often damaged": { ...known, ...damaged, formerCopies: 10 },
    "without its log": { ...known, ...damaged, ids: undefined },
    unreadable: damaged,
    removed: { ...known, kind: "removed", wasRunning: true },
  } satisfies Record<string, Finding>;
}

export function settingsOf(own: number) {
  const of = (...flags: string[]) =>
    configWith(`--name=m${own}`, `--initial-advertise-peer-urls=${url(own)}`, ...flags);
  const join = [`--join=${INITIAL_MEMBERS.map(url)}`, "--join-token-file=/token"];
  const listed = `--initial-cluster=${INITIAL_MEMBERS.map((n) => `m${n}=${url(n)}`)}`;
  return {
    join: of(...join),
    archive: of(...join, "--archive=file:///archive"),
    restore: of(...join, "--archive=file:///archive", "--archive-restore"),
    new: of(listed),
    "new, heal": of(listed, "--heal"),
    existing: of(listed, "--initial-cluster-state=existing"),
    "existing, heal": of(listed, "--initial-cluster-state=existing", "--heal"),
  };
}

/** What the process remembers from earlier rounds. */
export interface Memory {
  readonly own?: Partial<Presence>;
  readonly hasListened?: boolean;
  readonly granted?: bigint | undefined;
  readonly isHealing?: boolean;
  readonly quietRounds?: number;
  /** Adds to what the process tells about its data. */
  readonly source?: Partial<Source>;
}

function ownSourceOf(config: Config, finding: Finding): Source {
  const { ids, historyId, members = [] } = finding;
  if (isFollowing(finding)) return { kind: "empty", ...describeProcess(config), follows: historyId };
  if (finding.kind !== "intact") return { kind: "empty", ...describeProcess(config) };
  return {
    kind: "offline",
    ...describeProcess(config),
    extent: EXTENT,
    clusterId: ids && hexId(ids.clusterID),
    memberId: ids && hexId(ids.nodeID),
    timeline: historyId === undefined ? undefined : { id: historyId },
    members: listedMembers(members),
    isSuperseded: finding.isSuperseded,
  };
}

/** Asks for the same findings as the loop. An answer counts only if it has the address that was asked. */
function meetingOf(
  config: Config,
  finding: Finding,
  asked: readonly (Peer & { url: string })[],
  memory: Memory,
): Meeting | undefined {
  if (finding.kind !== "intact" && finding.kind !== (config.join ? "damaged" : "empty") && !isFollowing(finding))
    return undefined;
  const peers = asked.flatMap(({ source, url: at }) => (source?.urls?.includes(at) ? source : []));
  return { own: { ...ownSourceOf(config, finding), ...memory.source }, peers };
}

/** `peers` answer at the addresses from m1 on, leaving out that of `own`. */
export function situationOf(
  own: number,
  config: Config,
  finding: Finding,
  peers: readonly Peer[],
  memory: Memory = {},
): Situation {
  const { hasListened = true, granted, isHealing = false, quietRounds = 0 } = memory;
  const asked = peers.map((peer, place) => ({ ...peer, url: url(place + (place + 1 < own ? 1 : 2)) }));
  const lists = asked.flatMap(({ list, url: at }) => {
    const found = list?.members.find(({ peerURLs }) => peerURLs.includes(url(own)));
    const assigned = (list?.members.length === 3 && found?.id) || "member count is unequal";
    return list ? { ...list, url: at, own: found, assigned } : [];
  });
  const isPeerOpening = peers.some(({ presence }) => isPresence(presence) && presence.phase === "starting");
  const failures = asked.flatMap((peer) => (peer.list ? [] : `${peer.url}: no list of members`));
  const { presence } = process(own, {
    phase: finding.kind === "empty" && hasListened ? "empty" : "waiting",
    ...memory.own,
  });
  const join = config.join && {
    own: presence,
    answers: new Map([
      [url(own), { ...presence, processId: `p${own}` }],
      ...asked.map((peer) => [peer.url, peer.presence] as const),
    ]),
    hasListened,
    granted: granted === undefined ? undefined : { ids: { nodeID: granted, clusterID: CLUSTER }, historyId: TIMELINE },
  };
  return {
    config,
    isHealing,
    mayHeal: config.heal,
    finding,
    survey: { lists, failures, quietRounds, isPeerOpening },
    join,
    meeting: meetingOf(config, finding, asked, memory),
  };
}
