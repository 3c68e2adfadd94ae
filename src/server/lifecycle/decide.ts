/**
 * What a member does next, in every situation. Pure. The rules are in decisions/, with one file for each question. runner.ts executes
 * the action and asks again, and README.md explains why these rules let at most one cluster serve.
 */
import { fail, must } from "../../../raft/assert.ts";
import { misplacedData } from "../config/protection.ts";
import { type Action, type DiskSituation, refuse, type Situation } from "./decisions/actions.ts";
import { withSuccessor } from "./decisions/follow-or-retire.ts";
import { decideFromDisk } from "./decisions/from-disk.ts";
import { withInitialCluster } from "./decisions/initial-cluster.ts";
import { refuseSettingsOfOtherMember, withData } from "./decisions/whether-data-runs.ts";
import { withDamage } from "./decisions/whether-to-heal.ts";
import { withJoin } from "./decisions/which-cluster-to-join.ts";
import { withSiblings } from "./decisions/which-sibling-continues.ts";

export function decide(situation: Situation): Action {
  return decideFromDisk(situation) ?? withSiblings(situation) ?? withSuccessor(situation) ?? decideWithPeers(situation);
}

/** False if `decide` does not look at the survey. The loop then skips the survey. */
export function dependsOnPeers(situation: DiskSituation): boolean {
  return decideFromDisk(situation) === undefined;
}

function decideWithPeers(situation: Situation): Action {
  const { config, finding, join } = situation;
  switch (finding.kind) {
    case "intact":
      return withData(situation, finding);
    case "damaged":
      return refuseSettingsOfOtherMember(situation, finding) ?? withDamage(situation, finding);
    case "removed":
      return withJoin(situation, must(join, "a removed member without --join exits"));
    case "empty": {
      const misplaced = misplacedData(config.protectionGaps);
      if (misplaced !== undefined) return refuse(misplaced);
      if (join !== undefined) return withJoin(situation, join);
      // A member can register only once.
      if (config.discovery?.kind === "registry" && finding.formerData !== undefined) return refuse(finding.formerData);
      return config.discovery && !config.isDiscovered ? { kind: "discover" } : withInitialCluster(situation);
    }
    default:
      return fail(`the finding ${finding.kind} needs no peers`);
  }
}
