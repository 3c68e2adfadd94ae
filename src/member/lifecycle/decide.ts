/**
 * What a member does next, in every situation. Pure. runner.ts executes the action and asks again, and README.md explains why
 * these rules let at most one cluster serve.
 */
import { must } from "../../../raft/assert.ts";
import { hasRun, type MemberRecord } from "../../../storage/stored-json.ts";
import type { WalMetadata } from "../../../storage/wal/wal.ts";
import { hexId, memberIdOf } from "../../api/ids.ts";
import { type Config, checkInitialCluster } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { HEAL_ADVICE, LostDataError } from "../../datadir/repair/damaged-data.ts";
import { asFounder, type FirstStart, foundingOf } from "../../datadir/start/founding.ts";
import { addedMember, refuseFoundedCluster, refuseLostDisk } from "../../datadir/start/join.ts";
import type { StateName } from "../../platform/member-state.ts";
import type { Damaged, Finding, Intact } from "./inspect.ts";
import type { ArchiveFinding, JoinSurvey } from "./joining/messages.ts";
import {
  isAt,
  isIntended,
  isSameCluster,
  isTwin,
  leaderlessText,
  objectionsToFounding,
  presencesIn,
  runningMembers,
  twinRefusal,
} from "./joining/presences.ts";
import { conflictWith, type MemberList, type Survey } from "./survey.ts";

/** Former data is never deleted. A disk that is damaged this often needs a person, before the copies fill it. */
const MAX_COPIES = 10;
/** An empty member with --heal waits as long as its peers start or heal, and for this many further surveys. */
const QUIET_ROUNDS = 4;

export interface Situation {
  readonly config: Config;
  /** An earlier round has shown that this member has run before. */
  readonly isHealing: boolean;
  readonly mayHeal: boolean;
  readonly finding: Finding;
  readonly survey: Survey;
  /** Undefined without --join. */
  readonly join: JoinSurvey | undefined;
}

/** A peer of this member's cluster that has this member in its list. */
export type Witness = MemberList & { readonly own: MemberRecord };

export type Action =
  /** Starts an incarnation. With `isBehind`, it must hear from a leader before it can become one. With `withdrawal`, it only serves backups. */
  | { readonly kind: "run"; readonly isBehind: boolean; readonly withdrawal?: string }
  /** Creates the log of a founder, or the empty log of a member that was added. */
  | { readonly kind: "found" | "enter"; readonly start: FirstStart }
  /** Converts the data of an etcd; finds the other founders by --discovery; creates data from the archive. */
  | { readonly kind: "adopt" | "discover" | "restore" }
  /** Asks the join handler at this URL for a member record. */
  | { readonly kind: "apply"; readonly url: string }
  /** Moves the data of a removed member to `removed-N`. */
  | { readonly kind: "setAside" }
  /** The data is an older copy. Marks it as damaged, so that the member heals. */
  | { readonly kind: "distrust"; readonly reason: string }
  | Fetch
  | { readonly kind: "wait" | "readArchive"; readonly state: StateName; readonly reason: string }
  | { readonly kind: "refuse"; readonly error: ConfigError };

/** Gets what is damaged or missing from the peers. `reasons` say why the other peers are no witnesses. */
export interface Fetch {
  readonly kind: "fetch";
  readonly state: "joining" | "healing";
  readonly ids: WalMetadata;
  readonly witnesses: readonly Witness[];
  readonly reasons: readonly string[];
  readonly hasMetOtherHistory: boolean;
}

const knowsNoPeer = ({ lists, failures }: Survey): boolean => lists.length + failures.length === 0;
const waitFor = (reason: string, state: StateName = "waiting"): Action => ({ kind: "wait", state, reason });
const refuse = (reason: string): Action => ({ kind: "refuse", error: new ConfigError(reason) });

export function decide(situation: Situation): Action {
  const { config, finding, join } = situation;
  switch (finding.kind) {
    case "intact":
      return withData(situation, finding);
    case "damaged":
      return withDamage(situation, finding);
    case "etcd":
      return { kind: "adopt" };
    case "removed":
      return withJoin(situation, must(join, "a removed member without --join exits"));
    case "empty":
      if (join !== undefined) return withJoin(situation, join);
      return config.discovery && !config.isDiscovered ? { kind: "discover" } : withInitialCluster(situation);
  }
}

/** Intact data runs, unless a peer shows that it is a clone, an older copy, or a second cluster. It needs no answers. */
function withData({ config, mayHeal, survey, join }: Situation, data: Intact): Action {
  const { ids, historyId, isOnlyVoter } = data;
  const listed = data.members.find(({ id }) => id === ids.nodeID);
  const hasMoved = listed !== undefined && !isAt({ urls: listed.peerURLs }, config.advertisePeerUrls);
  for (const other of presencesIn(join?.answers)) {
    const { view, name, urls } = other;
    if (view === undefined) continue;
    if (isSameCluster(view, { clusterId: hexId(ids.clusterID), historyId })) {
      const isNamesake = name === config.name && name !== listed?.name;
      if (view.memberId === hexId(ids.nodeID) || isNamesake) return refuse(twinRefusal(other));
    } else if ((isOnlyVoter || hasMoved) && view.leaderId !== undefined && isAt(other, config.join?.founders ?? [])) {
      if (!view.records.some((record) => isAt(record, config.advertisePeerUrls))) continue;
      const what = isOnlyVoter ? "is a cluster of its own" : `is that of the member at ${listed?.peerURLs.join()}`;
      return refuse(
        `the data in ${config.dataDir} ${what}, but ${name} at ${urls.join()} runs another cluster with a member ` +
          "at this peer URL: to join that cluster, move the data of this member away; to keep the data, stop that cluster; " +
          "nothing was changed",
      );
    }
  }
  const isNew = ({ id, isLearner }: MemberRecord): boolean =>
    !data.voterIds.includes(id) && !(isLearner && data.learnerIds.includes(id));
  const grown = survey.lists.filter(({ claim, members }) => historyId && claim === historyId && members.some(isNew));
  const later = grown.find(({ lacksLog }) => lacksLog) ?? grown[0];
  // No change of the members is committed without the only voter. So its log once had that change.
  if (later !== undefined && isOnlyVoter) {
    const reason = `the data in ${config.dataDir} is an older copy: it has only one voter, but the cluster has grown, as ${later.url} shows`;
    if (later.lacksLog === undefined) return waitFor(reason);
    if (later.lacksLog) return { kind: "run", isBehind: true, withdrawal: reason };
    if (mayHeal) return { kind: "distrust", reason };
    return refuse(`${reason}. Give this member its newest data back, or ${HEAL_ADVICE}; nothing was changed`);
  }
  if (isOnlyVoter && survey.isPeerOpening) {
    return waitFor("it is the only voter in its data, and a peer that is starting may know more");
  }
  if (isOnlyVoter && join?.hasListened === false) {
    return waitFor("it listens for members that its data may not have", "opening");
  }
  // The members that a forced cluster has given up may be a majority, and must not elect a leader beside it.
  const isGivenUp = !isOnlyVoter && survey.lists.some(({ hasForcedOut }) => hasForcedOut);
  return { kind: "run", isBehind: later !== undefined || isGivenUp };
}

/** Damaged data is repaired from the peers. With --join, a member that no peer lists at its address asks for a record first. */
function withDamage(situation: Situation, { cause, ids, formerCopies, isTried }: Damaged): Action {
  const { config, finding, survey, join } = situation;
  if (formerCopies >= MAX_COPIES) {
    return refuse(
      `this member does not heal again, because it has ${formerCopies} directories damaged-N in ${config.dataDir} or ` +
        `its --wal-dir: check the disk, and delete them; nothing was changed. The reason to heal: ${cause}`,
    );
  }
  const action = fromPeers(situation);
  if (action.kind === "fetch" && (action.witnesses.length > 0 || !isTried)) return action;
  const isAlone = knowsNoPeer(survey);
  if (isAlone && (join === undefined || config.join?.size === 1)) {
    return refuse(
      `this member cannot heal, because ${config.join ? "--join" : "--initial-cluster"} names no other member: add their peer ` +
        `URLs, or restore a backup if there is none; nothing was changed. The reason to heal: ${cause}`,
    );
  }
  // There is no witness, so a list of its own cluster is one without it.
  const isUnlisted = survey.lists.some((list) => conflictWith(finding, list) === undefined);
  return join !== undefined && (ids === undefined || isAlone || isUnlisted) ? withJoin(situation, join) : action;
}

/** An empty disk, with etcd's flags: the member founds or enters a cluster. If it has run before, it must heal instead. */
function withInitialCluster(situation: Situation): Action {
  const { config, isHealing, mayHeal, survey } = situation;
  const healing = fromPeers(situation);
  if (isHealing) return healing;
  const isAdded = config.initialClusterState === "existing";
  try {
    checkInitialCluster(config);
    const start = isAdded ? addedMember(survey.lists) : foundingOf(config);
    for (const { members } of survey.lists) refuseLostDisk(config, members, start.memberId);
    if (!isAdded) for (const list of survey.lists) refuseFoundedCluster(config, list, start);
    return { kind: isAdded ? "enter" : "found", start };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    // The members may have changed since --initial-cluster was written. A peer then knows this one only by its address.
    const isKnown = healing.kind === "fetch" && healing.witnesses.some(({ own }) => hasRun(own));
    if (mayHeal && (isKnown || error instanceof LostDataError)) return healing;
    const mayAnswerSoon =
      isAdded && !knowsNoPeer(survey) && survey.quietRounds <= QUIET_ROUNDS && healing.kind === "wait";
    return mayHeal && mayAnswerSoon ? { ...healing, state: "waiting" } : { kind: "refuse", error };
  }
}

/** No usable data, with --join: the member gets a record in the running cluster and then its state, or founds the cluster. */
function withJoin(situation: Situation, join: JoinSurvey): Action {
  const { config, finding, survey } = situation;
  const { own, answers, granted } = join;
  const cause = finding.kind === "damaged" ? `. The reason to heal: ${finding.cause}` : "";
  const problem = finding.kind === "empty" ? "" : "it cannot run with the data on its disk; ";
  const wait = (reason: string) =>
    waitFor(problem + reason + cause, finding.kind === "removed" ? "removed" : "waiting");
  if (granted !== undefined) {
    if (finding.ids !== undefined && finding.ids.nodeID !== granted.ids.nodeID) return { kind: "setAside" };
    const action = fromPeers(situation);
    if (action.kind === "fetch" && action.witnesses.length > 0) return action;
  }

  const running = runningMembers(answers);
  const [first] = running;
  if (first === undefined) {
    const objections = objectionsToFounding(own, answers);
    const rule = "no member with data answers, and a new cluster needs all founders to be empty";
    if (objections.length > 0) return wait(`${rule}: ${objections.join("; ")}`);
    if (!isAt(own, own.founders)) return wait("the founders have not founded the cluster yet");
    return own.phase === "empty" ? withEmptyFounders(config, join) : wait(rule);
  }

  const { ids, historyId } = finding;
  const intended = running.filter(
    ({ view }) => (historyId && view.historyId === historyId) || isIntended(own, view, running),
  );
  const led = intended.filter(({ view }) => view.leaderId !== undefined);
  const { url, view } = led.find((each) => each.view.leaderId === each.view.memberId) ?? led[0] ?? intended[0] ?? first;
  if (intended.length === 0) {
    return wait(
      `${url} belongs to a cluster with another --join, ${first.founders.join()}. To join that cluster, use its --join. For a new ` +
        "cluster, use another join token or CA, or addresses that the other cluster does not have, and start this member again",
    );
  }
  const rival = led.find((each) => !isSameCluster(each.view, view));
  if (rival)
    return wait(`${url} and ${rival.url} belong to different clusters: stop the unwanted one, or correct --join`);
  if (!isSameCluster({ historyId, clusterId: ids ? hexId(ids.clusterID) : view.clusterId }, view)) {
    return wait(`its data has another history than the cluster at ${url}: to join that one, move the data away`);
  }
  const twin = intended.find((other) => isTwin(own, other, view));
  if (twin !== undefined) return refuse(twinRefusal(twin));
  if (led.length > 0) return { kind: "apply", url };

  // After `member add` has made it the second voter, there is no leader without it.
  const { own: added, clusterId = 0n, members = [] } = survey.lists.find((list) => list.url === url) ?? {};
  const isFounder = own.urls.some((each) => memberIdOf([each], config.initialClusterToken) === added?.id);
  const isSecondVoter = added?.name === "" && !added.isLearner && !hasRun(added) && !isFounder && members.length === 2;
  if (!isSecondVoter || finding.kind !== "empty") return wait(leaderlessText(url, view, answers));
  return { kind: "enter", start: { memberId: added.id, clusterId, entries: [], joined: members } };
}

/** All founders are empty. If their archive has data, only the first one restores it, so they cannot restore different moments. */
function withEmptyFounders(config: Config, { own, answers }: JoinSurvey): Action {
  const founders = [own, ...presencesIn(answers).filter((other) => isAt(other, own.founders))];
  const having = (finding: ArchiveFinding) => own.archive && founders.find(({ archive }) => archive === finding);
  const [user, unsure] = [having("used"), having("unknown")];
  const wait = (why: string): Action => ({
    kind: "readArchive",
    state: "waiting",
    reason: `all founders are empty, ${why}`,
  });
  if (user === undefined) {
    if (unsure !== undefined) return wait(`and ${unsure.name} has not read the archive yet`);
    if (config.archive?.isReadOnly) return wait("and so is the archive that they are to restore: check --archive");
    return { kind: "found", start: foundingOf(asFounder(config)) };
  }
  if (!config.archive?.restores) {
    return wait(
      `but the archive of ${user.name} has data: start all with --archive-restore, use \`quorate restore\`, or choose ` +
        "another --archive for an empty cluster",
    );
  }
  if (own.archived !== undefined) {
    if (unsure !== undefined) return wait(`and ${unsure.name} has not read the archive yet`);
    const other = founders.find(({ archived = own.archived }) => archived !== own.archived);
    if (other !== undefined) {
      return wait(
        `but ${own.name} sees ${own.archived}, and ${other.name} sees ${other.archived}: give all of them the newest ` +
          "archive. If another cluster is writing to it, add --archive-read-only",
      );
    }
  }
  if (!isAt(own, own.founders.slice(0, 1))) return wait(`and ${own.founders[0]} restores the archive`);
  return user === own ? { kind: "restore" } : wait(`but only the archive of ${user.name} has data`);
}

/** Fetches data as the member that the log, the granted record or a witness says that this one is. Waits if none of them says. */
function fromPeers({ config, finding, survey, join }: Situation): Action {
  const identity = finding.ids === undefined ? { ...finding, ...join?.granted } : finding;
  const known = identity.ids?.nodeID;
  const objectionTo = ({ own }: MemberList): string | undefined => {
    if (own === undefined) return `it has no member at ${config.advertisePeerUrls.join()}`;
    if (known === undefined ? [config.name, ""].includes(own.name) : own.id === known) return undefined;
    return known === undefined
      ? `its member at this address has the name ${own.name}, and this one ${config.name}`
      : `its member at this address is ${hexId(own.id)}, and the log is that of ${hexId(known)}`;
  };
  const reasons = [...survey.failures];
  const witnesses = survey.lists.filter((list): list is Witness => {
    const objection = conflictWith(identity, list) ?? objectionTo(list);
    if (objection !== undefined) reasons.push(`${list.url}: ${objection}`);
    return objection === undefined;
  });
  const [first] = witnesses;
  const ids = finding.ids ?? (first && { nodeID: first.own.id, clusterID: first.clusterId });
  if (ids === undefined) return waitFor(reasons.join("; "), "healing");
  const isNew = join !== undefined && first !== undefined && !witnesses.some(({ own }) => hasRun(own));
  const hasMetOtherHistory = survey.lists.some(
    (list) => list.clusterId === ids.clusterID && conflictWith(identity, list),
  );
  return { kind: "fetch", state: isNew ? "joining" : "healing", ids, witnesses, reasons, hasMetOtherHistory };
}
