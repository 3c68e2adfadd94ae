/** One mistake for each clause of the rules. The search must find each of them in the named configuration. */
import type { Mistake } from "../../simulator/mutants/mutant.ts";

export interface RuleMistake extends Mistake {
  readonly configuration: string;
  /** A part of the promise that it breaks. */
  readonly breaks: string;
}

const RULES = "src/server/recovery/rules.ts";
const [TWO_COMMANDS, WITH_FAULT] = ["two commands", "a command and a fault"];

const mistake = (name: string, from: string, to: string, configuration: string, breaks: string, file = RULES) =>
  ({ name, file, from, to, configuration, breaks }) satisfies RuleMistake;

export const mistakes: readonly RuleMistake[] = [
  mistake(
    "recovered data waits for no majority",
    "majority(birth.replaces.length) - given",
    "0",
    TWO_COMMANDS,
    "without a word",
  ),
  mistake(
    "the majority need not vote before the first write",
    "Math.max(0, needs - voters.length)",
    "0",
    "three restored",
    "without a word",
    "src/server/datadir/timeline/birth.ts",
  ),
  mistake(
    "a word holds for a member that answers",
    "isLost && !peers.some((peer) => overlap(peer.urls, urls))",
    "isLost",
    TWO_COMMANDS,
    "beside a majority that answers",
  ),
  mistake(
    "a word outlives the return of its member",
    "voter.isLost && !isJoined(voter.urls)",
    "voter.isLost",
    "words and roll-backs",
    "without a word",
    "src/server/recovery/describe.ts",
  ),
  mistake(
    "a former member joins with a later restore",
    "hasPlaceFor(successor, own) && ",
    "",
    "three restored",
    "later restore",
  ),
  mistake(
    "a backup of a cluster joins that cluster",
    " && rankOf(successor) > revisionOf(own)",
    "",
    TWO_COMMANDS,
    "later restore",
  ),
  mistake(
    "late data does not join",
    "successors.includes(winner) && mayJoinLater(own, winner)",
    "false",
    "three restored",
    "same restore",
  ),
  mistake(
    "data that has yielded begins",
    "if (own.isSuperseded) return",
    "if (false) return",
    TWO_COMMANDS,
    "do not come to rest",
  ),
  mistake(
    "a member starts beside a rival",
    "isStarting && !hasOwnLeader ?",
    "false ?",
    TWO_COMMANDS,
    "beside a cluster that it hears",
  ),
  mistake(
    "a member leaves its own leader",
    "isStarting && !hasOwnLeader ?",
    "isStarting ?",
    "one of five forced",
    "without a word",
  ),
  mistake(
    "several voters yield to a trial",
    "stopsFor(rival, own) && rankOf(rival) <= rankOf(own)",
    "false",
    WITH_FAULT,
    "tried alone",
  ),
  mistake(
    "an empty member bootstraps beside a rival",
    "rival === undefined ? RUN : yieldTo(rival)",
    "RUN",
    "words and roll-backs",
    "beside a cluster that it hears",
  ),
  mistake("a word stops nothing", "if (hasWord(rival, own)) return true;", "", TWO_COMMANDS, "both serve on"),
  mistake(
    "several voters stop without a word",
    "hasWord(own, rival) || !isLone(own)",
    "hasWord(own, rival)",
    TWO_COMMANDS,
    "both sides",
  ),
  mistake(
    "two lone voters both stop",
    "!isLone(rival) || rankOf(rival) > rankOf(own)",
    "true",
    TWO_COMMANDS,
    "both sides",
  ),
  mistake(
    "a listed replica yields",
    "return listsAsReplica(winner, own) ?",
    "return false ?",
    "standby site",
    "does not follow",
  ),
];
