/** Gives `decide` every combination of settings, disk, memory and two peers, for each of three initial members. */
import { expect, test } from "vitest";
import { hexId } from "../../../src/api/ids.ts";
import { isTransition, type StateName } from "../../../src/platform/member-state.ts";
import type { Config } from "../../../src/server/config/config.ts";
import { decide } from "../../../src/server/lifecycle/decide.ts";
import type { Action, Situation } from "../../../src/server/lifecycle/decisions/actions.ts";
import { assertInvariants } from "../../../src/server/lifecycle/decisions/invariants.ts";
import type { Finding } from "../../../src/server/lifecycle/inspect.ts";
import { runningMembers } from "../../../src/server/lifecycle/joining/presences.ts";
import { hasRun } from "../../../storage/stored-json.ts";
import { replicaDisksOf, replicaSettingsOf, sitePeersAt } from "./site-situations.ts";
import {
  CLUSTER,
  disksOf,
  INITIAL_MEMBERS,
  id,
  type Memory,
  NEW_ID,
  type Peer,
  peersAt,
  settingsOf,
  situationOf,
  TIMELINE,
} from "./situations.ts";

interface Case extends Situation {
  readonly own: number;
  readonly peers: readonly string[];
}

const isEmpty = (peer: string): boolean => peer.startsWith("empty") || peer === "has just bootstrapped";
const isReplica = ({ ids, members = [] }: Finding): boolean =>
  members.some((each) => each.id === ids?.nodeID && each.role === "replica");
const hasArchivedData = ({ config, join, peers }: Case): boolean =>
  config.archive !== undefined && (join?.own.archive !== "empty" || peers.some((peer) => peer.includes("archive")));

/** The peers that serve another timeline, and name the member. */
const RIVAL =
  /^(has another history|was forced without it|was promoted|was promoted without it|has superseded another timeline)$/;
const FAILOVER = /^was promoted( without it)?$/;
/** The peers that have a leader in the member's own cluster. */
const LED =
  /^(leads|lacks its last entry|does not tell its log|has grown|has removed it|has added it again|is an etcd|is too old|has changed a role)$/;

/** The states in which the loop can make a decision. */
const STATES_BEFORE_RUN: readonly StateName[] = ["opening", "waiting", "joining", "healing"];
const STATES_AFTER_REMOVAL: readonly StateName[] = ["removed", "joining", "healing"];

const INVARIANTS: Record<string, (action: Action, given: Case) => boolean> = {
  "at most one cluster serves"(action, given) {
    const { own, peers, finding, join, isHealing } = given;
    const { lists } = given.survey;
    const areAllEmpty = peers.every(isEmpty) && join?.hasListened === true;
    const isKnownAs = (memberId: bigint) => lists.some((list) => list.own?.id === memberId && hasRun(list.own));
    switch (action.kind) {
      case "bootstrap":
        if (action.start.clusterId !== CLUSTER) return false;
        // etcd's flags cannot wait for silent peers.
        if (join) return areAllEmpty && !hasArchivedData(given);
        return !isHealing && !lists.some((list) => list.clusterId === CLUSTER && list.members.some(hasRun));
      case "restore":
        return areAllEmpty && own === 1 && join?.own.archive === "used";
      case "enter":
        return !isKnownAs(action.start.memberId);
      case "apply":
        return lists.some(({ url, clusterId }) => url === action.url && clusterId === CLUSTER);
      case "run":
        if (finding.kind !== "intact" || (join && peers.includes("is its clone"))) return false;
        if (action.withdrawal) return peers.includes("lacks its last entry");
        if (!finding.isOnlyVoter)
          return action.isBehind || !peers.some((peer) => /has grown|has changed a role/.test(peer));
        if (join && (!join.hasListened || peers.includes("has another history"))) return false;
        return !peers.includes("opens") && lists.every(({ claim }) => claim !== TIMELINE);
      default:
        return true;
    }
  },

  "no last copy is discarded"(action, { own, peers, finding, survey, join, mayHeal }) {
    const { kind, historyId } = finding;
    const fits = ({ claim }: { claim: string | undefined }) => !historyId || !claim || claim === historyId;
    switch (action.kind) {
      case "bootstrap":
      case "enter":
      case "restore":
        return kind === "empty";
      case "fetch":
        if (!mayHeal || kind === "intact" || kind === "etcd") return false;
        return action.witnesses.every((each) => fits(each) && each.own.id === (finding.ids?.nodeID ?? each.own.id));
      case "distrust":
        return mayHeal && survey.lists.some(({ claim, lacksLog }) => claim === historyId && lacksLog === false);
      case "apply":
        return mayHeal && survey.lists.some((list) => list.url === action.url && fits(list));
      case "join": {
        const { members, hasLeader, timeline } = action.peer;
        const isListed = members?.some((each) => each.id === hexId(id(own)) && !each.isVoter);
        if (!action.isListed || !isListed || !hasLeader || timeline?.supersedes === undefined) return false;
        const isSuccessor = timeline.supersedes.includes(historyId ?? "");
        const isLed = peers.some((peer) => LED.test(peer));
        return kind === "intact" ? isReplica(finding) && (isSuccessor || !isLed) : isSuccessor && !isLed;
      }
      case "setAside":
        return kind !== "intact" && join?.granted?.ids.nodeID === NEW_ID;
      default:
        return true;
    }
  },

  "a member stops exactly if it has met a rival that it must yield to"(action, { finding, peers, join }) {
    const { kind } = action;
    if (finding.kind !== "intact") return kind !== "retire";
    if (finding.isSuperseded) return kind === "retire";
    // Several voters with a leader stop only for a word.
    const isSafe = !finding.isOnlyVoter && peers.some((peer) => LED.test(peer));
    const winners = peers.filter((peer) => (isSafe ? FAILOVER : RIVAL).test(peer));
    if (winners.length === 0) return kind !== "retire" && kind !== "join";
    if (join && peers.includes("is its clone")) return kind === "refuse";
    // An only voter may first find that its data is an older copy.
    if (finding.isOnlyVoter && JSON.stringify(action, ["reason", "withdrawal"]).includes("older copy")) return true;
    if (finding.isOnlyVoter && action.kind === "refuse") return action.error.message.includes("older copy");
    const isListed = isReplica(finding) && /^(was promoted|has superseded another timeline)$/.test(winners[0] ?? "");
    return kind === (isListed ? "join" : "retire");
  },

  "a new replica never becomes a voter by itself"(action, { config, peers, join }) {
    if (!config.join?.asReplica) return action.kind !== "bootstrap" || !peers.includes("waits with --replica");
    if (action.kind === "apply")
      return runningMembers(join?.answers).some((each) => each.url === action.url && each.hasReplicaFlag !== undefined);
    return !["bootstrap", "restore", "enter"].includes(action.kind);
  },

  "no answer leads to a forbidden state"(action, { finding }) {
    const next = action.kind === "restore" ? "restoring" : "state" in action ? action.state : undefined;
    if (next === undefined) return true;
    const possible = finding.kind === "removed" ? STATES_AFTER_REMOVAL : STATES_BEFORE_RUN;
    return (next === "restoring" || possible.includes(next)) && possible.every((state) => isTransition(state, next));
  },

  "every wait and every refusal names its reason"(action) {
    if (action.kind === "fetch") return action.witnesses.length + action.reasons.length === 2;
    const reason = "reason" in action ? action.reason : "error" in action ? action.error.message : undefined;
    return reason === undefined || (reason.length > 20 && !/undefined|\[object|[:;] $/.test(reason));
  },

  "a member with --join gets on beside a healthy cluster"({ kind }, { finding, join, peers }) {
    const isHealthy =
      peers.includes("leads") && peers.every((peer) => ["leads", "down", "is another cluster"].includes(peer));
    return !join || !isHealthy || (kind !== "wait" && (kind !== "refuse" || "formerCopies" in finding));
  },
};

function memoriesOf({ join, archive }: Config, own: number): Memory[] {
  if (!join) return [0, 9].flatMap((quietRounds) => [{ quietRounds }, { quietRounds, isHealing: true }]);
  const findings = archive ? (["unknown", "empty", "used"] as const) : [undefined];
  return findings.flatMap((finding) =>
    [undefined, id(own), NEW_ID].flatMap((granted) =>
      [true, false].map((hasListened) => ({ own: { archive: finding }, granted, hasListened })),
    ),
  );
}

interface Space {
  readonly peersAt: (n: number, own: number) => Record<string, Peer>;
  readonly settingsOf: (own: number) => Record<string, Config>;
  readonly disksOf: (own: number) => Record<string, Finding>;
}

function* casesOf(own: number, { peersAt, settingsOf, disksOf }: Space): Generator<[name: () => string, given: Case]> {
  const [first = [], second = []] = INITIAL_MEMBERS.filter((n) => n !== own).map((n) =>
    Object.entries(peersAt(n, own)),
  );
  const pairs = first.flatMap((one) => second.map((other) => [one, other] as const));
  for (const [settings, config] of Object.entries(settingsOf(own))) {
    for (const [disk, finding] of Object.entries(disksOf(own))) {
      // Damage is not salvaged without --heal, and a removed member without --join exits.
      if ((finding.kind === "damaged" && !config.heal) || (finding.kind === "removed" && !config.join)) continue;
      for (const memory of memoriesOf(config, own).filter(({ isHealing }) => config.heal || !isHealing)) {
        for (const [[a, one], [b, other]] of pairs) {
          const given = { ...situationOf(own, config, finding, [one, other], memory), own, peers: [a, b] };
          yield [() => [settings, disk, a, b, memory.granted, memory.isHealing].join("; "), given];
        }
      }
    }
  }
}

function decideAll(own: number, space: Space) {
  const kinds = new Set<string>();
  let count = 0;
  for (const [name, given] of casesOf(own, space)) {
    const action = decide(given);
    assertInvariants(action, given);
    kinds.add(action.kind);
    count++;
    for (const [invariant, holds] of Object.entries(INVARIANTS)) {
      if (!holds(action, given)) expect.fail(`${action.kind} breaks "${invariant}": ${name()}`);
    }
  }
  return { count, kinds };
}

test("every decision with replicas keeps the invariants", () => {
  const { count, kinds } = decideAll(1, {
    peersAt: sitePeersAt,
    settingsOf: replicaSettingsOf,
    disksOf: replicaDisksOf,
  });
  expect(count).toBe(30_576);
  expect([...kinds].sort().join(" ")).toBe(
    "adopt apply bootstrap distrust enter fetch join refuse reopen retire run setAside wait",
  );
});

test.for(INITIAL_MEMBERS)("every decision of initial member %i keeps the invariants", (own) => {
  const { count, kinds } = decideAll(own, { peersAt, settingsOf, disksOf });
  expect(count).toBe(245_872);
  const expected =
    "adopt apply bootstrap distrust enter fetch readArchive refuse restore retire run setAside wait".split(" ");
  expect([...kinds].sort()).toEqual(expected.filter((kind) => kind !== "restore" || own === 1));
});
