import type { History } from "../history.ts";
import { type Answered, answered, lifeThroughout, Rising } from "./answers.ts";
import type { Truth } from "./truth.ts";
import { Findings, show, type Verdict } from "./verdict.ts";

/** A grant or revoke. The first element stands for the beginning. */
interface Change {
  /** The time of its first apply. 0 for the beginning. */
  readonly seq: number;
  /** The revision from this change until the next one. */
  readonly from: number;
  until: number;
  readonly granted: bigint | undefined;
  readonly ended: bigint | undefined;
}

/**
 * Checks lists of leases (L-7). A list may be outdated, but it must contain the leases after some entry that a member
 * had applied, with the revision in the header. In one life, a list is never older than an earlier one, or than a grant
 * or revoke that the member had acknowledged. The order by expiry is not checked.
 */
export function checkLeaseLists(history: History, truth: Truth): Verdict {
  const findings = new Findings("lease-lists", ["lists", "lists in order"]);
  const changes = changesOf(truth, 1 + (history.facts.originalPuts?.length ?? 0));
  const positions = new Rising();
  for (const answer of answered(history)) {
    const { outcome, member, invoked, returned } = answer;
    const { response } = outcome;
    const life = lifeThroughout(history, answer);
    if (response.kind !== "leaseLeases") {
      const position = changeBy(answer);
      if (life !== undefined && position > 0) positions.tell(life, returned, position);
      continue;
    }
    findings.count("lists");
    const { ids, revision } = response;
    const floor = (life && positions.floor(life, invoked)) ?? 0;
    if (floor > 0) findings.count("lists in order");
    const position = positionOf(ids, revision, floor, returned.seq);
    if (position === undefined) {
      const when = floor > 0 ? ` from change ${floor} of the leases on, which it had told before` : "";
      findings.report(
        `member ${member} lists leases ${show(ids)} at revision ${revision}: never so${when}`,
        invoked.at,
      );
    } else if (life !== undefined) positions.tell(life, returned, position);
  }
  return findings;

  /** The first change from `floor` on after which these leases existed. 0 for the beginning. */
  function positionOf(ids: readonly bigint[], revision: number, floor: number, seq: number): number | undefined {
    const live = new Set<bigint>();
    for (const [position, change] of changes.entries()) {
      const { from, until, granted, ended } = change;
      if (change.seq > seq) return undefined;
      if (granted !== undefined) live.add(granted);
      if (ended !== undefined) live.delete(ended);
      if (position < floor || live.size !== ids.length || revision < from || revision > until) continue;
      if (new Set(ids).size === live.size && ids.every((id) => live.has(id))) return position;
    }
    return undefined;
  }

  /**
   * The first change that can belong to this grant or revoke. The member had applied it when it responded. 0 if there
   * is none.
   */
  function changeBy({ request, outcome: { response }, invoked }: Answered): number {
    const isOwn = ({ seq, granted, ended }: Change): boolean => {
      if (seq <= invoked.seq) return false;
      if (response.kind === "leaseGrant") return granted === response.id;
      return request.kind === "leaseRevoke" && ended === request.id;
    };
    return Math.max(0, changes.findIndex(isOwn));
  }
}

function changesOf({ steps }: Truth, firstRevision: number): readonly Change[] {
  let latest: Change = { seq: 0, from: firstRevision, until: firstRevision, granted: undefined, ended: undefined };
  const changes = [latest];
  for (const { command, result, revision, applied } of steps) {
    const isChange = result.kind === "ok" && (command.kind === "leaseGrant" || command.kind === "leaseRevoke");
    if (!isChange) {
      latest.until = revision;
      continue;
    }
    const granted = command.kind === "leaseGrant" ? command.id : undefined;
    const ended = command.kind === "leaseRevoke" ? command.id : undefined;
    latest = { seq: applied.seq, from: revision, until: revision, granted, ended };
    changes.push(latest);
  }
  return changes;
}
