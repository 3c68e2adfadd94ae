/** Replication needs only the links to the leader. So a firewall between replicas would first show when one of them has to win an election. */
import { REACH } from "../../member/readiness/reach.ts";
import { ask, whyUnanswered } from "../../peer/question.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { idOf, type MemberRecord } from "../joining/messages.ts";
import { labelOf } from "../joining/presences.ts";

/** Runs on the leader, whose own links the replication tests. Returns why these members cannot be the voters now. */
export async function missingLinks(
  replicator: Replicator,
  voters: readonly MemberRecord[],
): Promise<string | undefined> {
  const followers = voters.filter(({ id }) => idOf(id) !== replicator.memberId);
  if (followers.length < 2) return undefined;
  const body = Buffer.from(followers.map(({ id }) => id).join());
  const tests = followers.map(async (caller) => {
    const outcome = await ask(replicator, idOf(caller.id), REACH, { body });
    // A move must stay possible during an upgrade.
    if (outcome.kind === "unsupported") return [];
    if (outcome.kind !== "answered") return [`${labelOf(caller)} has not tested its links: ${whyUnanswered(outcome)}`];
    const missed = followers.filter((other) => other !== caller && !outcome.answer.reached.includes(other.id));
    return missed.length === 0 ? [] : [`${labelOf(caller)} cannot reach ${missed.map(labelOf).sort().join(", ")}`];
  });
  const faults = (await Promise.all(tests)).flat().sort();
  if (faults.length === 0) return undefined;
  return `the new voters must reach each other at their peer URLs, but ${faults.join("; ")}`;
}
