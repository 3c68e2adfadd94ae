/** The checkers of what the nemesis has seen of the members. */
import type { ChaosEvent } from "../events.ts";
import type { Entry } from "../history.ts";
import type { Votes } from "../votes.ts";
import { Findings, type Verdict } from "./verdict.ts";

/** No term has two leaders, and no member changes or forgets its vote within a term. */
export function checkLeaders(events: readonly ChaosEvent[], logs: readonly Votes[]): Verdict {
  const findings = new Findings("one leader and one vote in each term", { terms: 1, logs: 0 });
  const leaders = new Map<number, string>();
  for (const { member, term } of events.filter((event) => event.kind === "leader")) {
    const other = leaders.get(term) ?? member;
    if (other !== member) findings.report(`${other} and ${member} were both leaders of term ${term}`);
    leaders.set(term, member);
  }
  findings.count("terms", leaders.size);
  findings.count("logs", logs.length);
  for (const { member, votes } of logs) {
    for (const [at, { term, vote }] of votes.entries()) {
      const before = votes[at - 1];
      if (before?.term !== term || before.vote === "0") continue;
      findings.report(`the log of ${member} has the vote ${vote} after the vote ${before.vote} in term ${term}`);
    }
  }
  return findings.verdict();
}

export function checkHashes(events: readonly ChaosEvent[]): Verdict {
  const findings = new Findings("equal hashes", { members: 2 });
  const ends = events.filter((event) => event.kind === "end").filter(({ isBack }) => isBack);
  findings.count("members", ends.length);
  if (new Set(ends.map(({ revision, hash }) => `${revision} ${hash}`)).size > 1) {
    findings.report(
      ends.map(({ member, revision, hash }) => `${member} has ${hash} at revision ${revision}`).join(", "),
    );
  }
  return findings.verdict();
}

/** After the faults every member serves reads, and nothing has happened that no fault explains. */
export function checkReturn(events: readonly ChaosEvent[], entries: readonly Entry[]): Verdict {
  const findings = new Findings("all members back without help", { members: 2 });
  for (const event of events) {
    if (event.kind === "problem") findings.report(event.text);
    if (event.kind !== "end") continue;
    findings.count("members");
    if (!event.isBack) findings.report(`${event.member} is not back`);
  }
  for (const entry of entries) {
    if (entry.kind !== "stuck" || entry.work === "watch") continue;
    findings.report(entry.work === "read" ? `${entry.member} serves no read: ${entry.text}` : entry.text, entry);
  }
  return findings.verdict();
}
