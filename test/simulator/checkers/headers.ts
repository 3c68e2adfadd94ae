import type { Header, History, Life, Stamp } from "../history.ts";
import { type Answered, answered, lifeThroughout, Rising } from "./answers.ts";
import { entriesInOrder, revisionAt, type Truth } from "./truth.ts";
import { Findings, type Verdict } from "./verdict.ts";

/**
 * Checks the headers of all responses and watch messages (H-1). The cluster id is always the same. The member id is
 * that of the requested member, and no other member uses it. The term is that of an entry that some member had applied,
 * and never decreases in a life. The same applies to the revision (H-2).
 */
export function checkHeaders(history: History, truth: Truth): Verdict {
  const findings = new Findings("headers", ["answers", "of watches", "terms in order", "revisions in order"]);
  const ids = new Map<number, bigint>();
  const numbers = new Map<bigint, number>();
  const terms = new Rising();
  const revisions = new Rising();
  const appliedFrom = termsApplied(history);
  let cluster: bigint | undefined;

  for (const answer of answered(history)) {
    const { outcome, member, invoked, returned, request } = answer;
    // Its response has no header (H-4).
    if (request.kind === "moveLeader") continue;
    const { header } = outcome;
    findings.count("answers");
    look(header, request.kind, member, invoked, returned);
    const life = lifeThroughout(history, answer);
    if (life === undefined) continue;
    if (header !== undefined) terms.tell(life, returned, header.term);
    // Its header has no revision (H-3).
    if (request.kind !== "members") judgeRevision(answer, life);
  }
  for (const { records, member, opened } of history.streams) {
    for (const record of records) {
      if (record.kind !== "response") continue;
      findings.count("of watches");
      look(record.response.header, "watch", member, opened, record);
    }
  }
  return findings;

  function judgeRevision({ outcome, request, member, invoked, returned }: Answered, life: Life): void {
    const { revision } = outcome.response;
    const floor = revisions.floor(life, invoked);
    if (floor !== undefined) findings.count("revisions in order");
    const known = revisionAt(truth, returned.seq);
    if (revision > known || (floor !== undefined && revision < floor)) {
      const from = floor === undefined ? "" : `from ${floor} on `;
      findings.report(
        `member ${member}: ${request.kind} names revision ${revision}, not one ${from}up to ${known}`,
        returned.at,
      );
    }
    revisions.tell(life, returned, revision);
  }

  function look(header: Header | undefined, what: string, member: number, invoked: Stamp, returned: Stamp): void {
    const complain = (problem: string): void => findings.report(`member ${member}: ${what} ${problem}`, returned.at);
    if (header === undefined) {
      complain("answered without a header");
      return;
    }
    cluster ??= header.cluster;
    if (header.cluster !== cluster || cluster === 0n) complain(`of cluster ${header.cluster}, others of ${cluster}`);
    const id = ids.get(member) ?? header.member;
    const number = numbers.get(header.member) ?? member;
    ids.set(member, id);
    numbers.set(header.member, number);
    if (header.member !== id || number !== member || id === 0n) complain(`answered as ${header.member}, being ${id}`);
    if ((appliedFrom.get(header.term) ?? Infinity) > returned.seq) {
      complain(`answered in term ${header.term}, of which nobody has applied anything`);
    }
    const life = lifeThroughout(history, { member, invoked, returned });
    if (life === undefined) return;
    const floor = terms.floor(life, invoked);
    if (floor === undefined) return;
    findings.count("terms in order");
    if (header.term < floor) complain(`falls back from term ${floor} to ${header.term}`);
  }
}

/** The time of the first apply in each term. */
function termsApplied(history: History): ReadonlyMap<number, number> {
  const first = new Map<number, number>();
  for (const { entry, applied } of entriesInOrder(history)) {
    first.set(entry.term, Math.min(first.get(entry.term) ?? Infinity, applied.seq));
  }
  return first;
}
