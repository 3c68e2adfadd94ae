/** One run of a script: the members, what they have done since it was last recorded, and how that is shown. */

import { must } from "../../raft/assert.ts";
import { status } from "../../raft/raft.ts";
import type { ConfState, NodeId, Persist, RaftConfig } from "../../raft/types.ts";
import { NONE } from "../../raft/types.ts";
import { type Checker, checkFact, type Fact } from "./checker.ts";
import type { Event, Member } from "./cluster.ts";
import { decodeText, memberOf, newCluster } from "./cluster.ts";
import { factsOfEvent, factsOfMember } from "./facts.ts";
import { nameOf, showEntries, showEntry, showMembers, showMessage } from "./notation.ts";

export class Session {
  readonly cluster = newCluster((event) => record(this, event));
  readonly output: string[] = [];
  /** Nothing is recorded while it is set. */
  silent = false;
  options: Partial<RaftConfig> = {};
  /** The membership before the first entry. */
  genesis: ConfState = { voters: [], learners: [] };
  /** What config.random gives to each member, modulo n. */
  readonly chance = new Map<NodeId, number>();
  /** The read points that were given. */
  readonly reads = new Map<string, number>();
  /** Defined if the script checks the promises of Raft at every step. */
  checker: Checker | undefined;
  /** Receives what the members do while there is a checker. */
  witness = (fact: Fact): void => checkFact(must(this.checker, "no checker"), fact);
}

export function checkMembers({ checker, cluster, witness }: Session): void {
  if (checker === undefined) return;
  for (const member of cluster.members.values()) for (const fact of factsOfMember(member)) witness(fact);
}

export function say(session: Session, line: string): void {
  if (!session.silent) session.output.push(line);
}

/** The session's view of what the members do. */
function record(session: Session, event: Event): void {
  if (event.kind === "read") session.reads.set(`${nameOf(event.id)} ${decodeText(event.point.id)}`, event.point.index);
  const line = session.silent ? undefined : showEvent(session, event);
  if (line !== undefined) say(session, line);
  if (session.checker !== undefined) for (const fact of factsOfEvent(session.cluster, event)) session.witness(fact);
}

/** Writes are shown where the script has made the disk slow: else each is done at once. */
function showEvent({ cluster }: Session, event: Event): string | undefined {
  switch (event.kind) {
    case "sent":
      return showMessage(event.message);
    case "state": {
      const { role, term, leader } = event.state;
      const whose = role === "leader" ? "" : leader === NONE ? ", no leader" : `, leader ${nameOf(leader)}`;
      return `${nameOf(event.id)} is ${role} in term ${term}${whose}`;
    }
    case "writing":
      return memberOf(cluster, event.id).autoPersist ? undefined : showWrite(event.id, event.persist);
    case "written":
      if (memberOf(cluster, event.id).autoPersist) return undefined;
      return `${nameOf(event.id)} has written #${event.persist.seq}`;
    case "applied":
      return `${nameOf(event.id)} applies ${showEntry(event.entry)}`;
    case "installed":
      return `${nameOf(event.id)} installs snapshot ${event.image.index}@${event.image.term}`;
    case "disputed":
      return `${nameOf(event.id)} drops a message that contradicts its log at ${event.index}`;
    case "asked":
      return undefined;
    case "read":
      return `${nameOf(event.id)} may read ${decodeText(event.point.id)} at ${event.point.index}`;
    case "logRead": {
      const { to, from, through } = event.read;
      return `${nameOf(event.id)} reads its log from ${from} through ${through} for ${nameOf(to)}`;
    }
  }
}

function showWrite(id: NodeId, { seq, hardState, entries, snapshot, mustSync }: Persist): string {
  const parts = [`${nameOf(id)} writes #${seq}`];
  if (hardState !== undefined) {
    parts.push(`term=${hardState.term} vote=${nameOf(hardState.vote)} commit=${hardState.commit}`);
  }
  if (snapshot !== undefined) parts.push(`snapshot=${snapshot.metadata.index}@${snapshot.metadata.term}`);
  if (entries.length > 0) parts.push(showEntries(entries));
  if (!mustSync) parts.push("(no sync)");
  return parts.join(" ");
}

export function showStatus(session: Session, it: Member): void {
  const s = status(must(it.raft, `${nameOf(it.id)} is down`));
  const marks = `commit=${s.commit} applied=${s.applied} last=${s.lastIndex}`;
  const conf = `${showMembers("voters", s.confState.voters)}${showMembers(" learners", s.confState.learners)}`;
  say(
    session,
    `${nameOf(s.id)} ${s.role} term=${s.term} vote=${nameOf(s.vote)} leader=${nameOf(s.leader)} ${marks} ${conf}`,
  );
  for (const pr of s.progress) {
    const rest = `${pr.learner ? " learner" : ""}${pr.recentActive ? " active" : ""}`;
    say(session, `  ${nameOf(pr.id)} ${pr.state} match=${pr.match} next=${pr.next} inflight=${pr.inflight}${rest}`);
  }
}
