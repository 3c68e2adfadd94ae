import { type History, type Stamp, seqOf } from "../history.ts";
import { hostOf } from "../sim-network.ts";
import { Findings, type Verdict } from "./verdict.ts";

/**
 * Checks MoveLeader (N-14). It succeeds only at a member that led during the call, and only if the target is that member
 * or has won a later term. A leader does not deny that it leads, and does not refuse a target that has always been a voter.
 */
export function checkLeaderMoves(history: History): Verdict {
  const findings = new Findings("leader-moves", ["moves", "refused by followers", "targets refused"]);
  const records = history.members.flatMap(({ list }) => list);
  const numbers = new Map(records.map(({ id, peerURLs }) => [id, hostOf(peerURLs[0] ?? "")]));
  for (const operation of history.operations) {
    const { request, outcome, member, invoked, returned } = operation;
    if (request.kind !== "moveLeader" || outcome.kind === "unknown" || returned === undefined) continue;
    const target = numbers.get(request.target) ?? 0;
    const complain = (what: string): void =>
      findings.report(`MoveLeader from member ${member} to member ${target} ${what}`, invoked.at);
    const led = history.leaders.find(
      (each) => each.member === member && each.seq < returned.seq && seqOf(each.ended) > invoked.seq,
    );
    if (outcome.kind === "ok") {
      if (target !== member) findings.count("moves");
      if (led === undefined) complain("succeeded at a member that did not lead");
      else if (target !== member && !hasWon(history, target, led.term, returned))
        complain("succeeded without an election of the target");
    } else if (outcome.reason.includes("not leader")) {
      findings.count("refused by followers");
      const ledThroughout = led !== undefined && led.seq < invoked.seq && seqOf(led.ended) > returned.seq;
      if (ledThroughout) complain("was refused by the leader");
    } else if (outcome.reason.includes("bad leader transferee")) {
      findings.count("targets refused");
      if (led === undefined) complain("was judged by a member that did not lead");
      // The entries of term 1 add the first members one by one.
      const lists = history.members.filter(({ term, applied }) => term > 1 && applied.seq < returned.seq);
      if (lists.length > 0 && lists.every(({ voters }) => voters.includes(target))) complain("was refused for a voter");
    }
  }
  return findings;
}

/** The probe misses a member that is elected and deposed in one turn. No other member has won that term. */
function hasWon({ candidates, leaders }: History, target: number, afterTerm: number, { seq }: Stamp): boolean {
  const possible = [...leaders, ...candidates.filter(({ term }) => leaders.every((leader) => leader.term !== term))];
  return possible.some((each) => each.member === target && each.term > afterTerm && each.seq < seq);
}
