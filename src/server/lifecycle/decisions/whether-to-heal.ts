/** Whether a member with damaged data heals, first asks for a place in the cluster, or gives up. */

import { LostDataError } from "../../datadir/files/damaged-data.ts";
import type { Damaged } from "../inspect.ts";
import { conflictWith, knowsNoPeer, urlsAtAllSites } from "../survey.ts";
import type { Action, Situation } from "./actions.ts";
import { withJoin } from "./which-cluster-to-join.ts";
import { fromPeers } from "./which-peer-heals.ts";

/** Former data is never deleted. A disk that is damaged this often needs a person, before the copies fill it. */
const MAX_COPIES = 10;

const refuse = (reason: string): Action => ({ kind: "refuse", error: new LostDataError(reason) });

/** Damaged data is repaired from the peers. With --join, a member that no peer lists at its address asks for a record first. */
export function withDamage(
  situation: Situation,
  { cause, ids, formerCopies, isTried, isInterrupted }: Damaged,
): Action {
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
  const isOnlyMember = config.join?.size === 1 && urlsAtAllSites(config).length === 0 && !isInterrupted;
  if (isAlone && (join === undefined || isOnlyMember)) {
    return refuse(
      `this member cannot heal, because ${config.join ? "--join" : "--initial-cluster"} names no other member: add their peer ` +
        `URLs, run quorate heal with the client URL of one in --endpoints, or restore a backup if there is none; nothing was changed. The reason to heal: ${cause}`,
    );
  }
  // No peer lists this member. So if a peer of its cluster has answered, the member was removed or has a new address.
  const isUnlisted = survey.lists.some((list) => conflictWith(finding, list) === undefined);
  return join !== undefined && (ids === undefined || isAlone || isUnlisted) ? withJoin(situation, join) : action;
}
