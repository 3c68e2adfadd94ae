/** The first start of a member with --initial-cluster. */
import { hasRun } from "../../../../storage/stored-json.ts";
import { checkInitialCluster } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { LostDataError } from "../../datadir/files/damaged-data.ts";
import { initialStartOf } from "../../datadir/start/initial-members.ts";
import { addedMember, refuseBootstrappedCluster, refuseLostDisk } from "../../datadir/start/join.ts";
import { objectionOfFormerData } from "../inspect.ts";
import { knowsNoPeer } from "../survey.ts";
import type { Action, Situation } from "./actions.ts";
import { fromPeers } from "./which-peer-heals.ts";

/** An empty member with --heal waits as long as its peers start or heal, and for this many further surveys. */
const QUIET_ROUNDS = 4;

/** An empty disk, with etcd's flags: the member bootstraps or enters a cluster. If it has run before, it must heal instead. */
export function withInitialCluster(situation: Situation): Action {
  const { config, finding, isHealing, mayHeal, survey } = situation;
  const healing = fromPeers(situation);
  if (isHealing) return healing;
  const isAdded = config.initialClusterState === "existing";
  try {
    checkInitialCluster(config);
    const start = isAdded ? addedMember(survey.lists) : initialStartOf(config);
    for (const { members } of survey.lists) refuseLostDisk(config, members, start.memberId);
    if (!isAdded) for (const list of survey.lists) refuseBootstrappedCluster(config, list, start);
    const formerData = isAdded ? undefined : objectionOfFormerData(config, finding);
    if (formerData !== undefined) throw new ConfigError(formerData);
    return { kind: isAdded ? "enter" : "bootstrap", start };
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
