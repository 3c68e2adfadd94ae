/**
 * Turns what one member does into the facts that checker.ts compares between members. Checks what concerns this member alone:
 *
 * - What a core considers stable, and what it applies, is on its own disk.
 * - A core has the voters of its state machine, and a leader is one of them.
 * - The indexes and the counted bytes of its log are consistent.
 */

import { must } from "../../raft/assert.ts";
import { entriesAfter, isInstalling, type Log, lastIndex, termAt } from "../../raft/log.ts";
import type { Entry } from "../../raft/types.ts";
import { entryBytes } from "../../raft/types.ts";
import { check, type Fact } from "./checker.ts";
import { type Cluster, decodeText, type Event, type Member, memberOf } from "./cluster.ts";
import { nameOf, showEntry } from "./notation.ts";

export function* factsOfEvent(cluster: Cluster, event: Event): Generator<Fact> {
  if (event.kind === "sent") return;
  const member = memberOf(cluster, event.id);
  const by = nameOf(event.id);
  // An entry may be committed and applied in one step.
  yield* newlyCommitted(member);
  switch (event.kind) {
    case "writing":
      for (const entry of event.persist.entries) {
        const previousTerm = termAt(must(member.raft, "a member that is down writes").log, entry.index - 1);
        yield { kind: "wrote", by, point: `${entry.index}@${entry.term}`, entry: showEntry(entry), previousTerm };
      }
      return;
    case "applied":
      checkOnDisk(member, event.entry, "applies");
      yield { kind: "applied", by, index: event.entry.index, entry: showEntry(event.entry) };
      if (event.entry.type === 0 && event.entry.data.length > 0)
        yield { kind: "executed", by, commands: member.image.commands };
      return;
    case "installed":
      yield { kind: "installed", by, index: event.image.index, commands: event.image.commands };
      return;
    case "asked":
      yield { kind: "asked", read: event.read };
      return;
    case "read":
      yield { kind: "answered", by, read: decodeText(event.point.id), index: event.point.index };
      return;
    case "disputed":
      yield { kind: "disputed", by, index: event.index };
  }
}

/** After each step of a member. */
export function* factsOfMember(member: Member): Generator<Fact> {
  const { raft, disk } = member;
  if (raft === undefined) return;
  const { log, term } = raft;
  const by = nameOf(member.id);
  checkIndexes(by, log);
  for (const entry of windowOf(log)) {
    if (entry.index > disk.start.index && entry.index <= log.stable) checkOnDisk(member, entry, "relies on");
  }
  const { voters } = member.image.conf;
  check(
    isInstalling(log) || raft.voters.join() === voters.join(),
    () => `${by} counts the voters ${raft.voters} instead of ${voters}`,
  );
  if (raft.role === "leader") {
    check(raft.voters.includes(raft.id), () => `${by} leads term ${term}, but is no voter`);
    const terms = [log.before, ...windowOf(log)].map((entry) => entry.term);
    yield { kind: "leads", by, term, from: log.before.index, terms };
  }
  yield* newlyCommitted(member);
}

function* newlyCommitted(member: Member): Generator<Fact> {
  const { log, term: inTerm } = must(member.raft, "it runs");
  for (let index = Math.max(member.seenCommit, log.before.index) + 1; index <= log.commit; index++) {
    const entry = must(entriesAfter(log, index - 1).at(0), `entry ${index} is in the window`);
    yield { kind: "committed", by: nameOf(member.id), index, term: entry.term, entry: showEntry(entry), inTerm };
  }
  member.seenCommit = log.commit;
}

function windowOf(log: Log): readonly Entry[] {
  return log.backlog === undefined ? log.entries : [...entriesAfter(log, log.before.index)];
}

function checkOnDisk({ id, disk }: Member, { index, term }: Entry, verb: string): void {
  const onDisk = index === disk.start.index ? disk.start.term : disk.entries[index - disk.start.index - 1]?.term;
  check(onDisk === term, () => `${nameOf(id)} ${verb} ${index}@${term}, which is not on its disk`);
}

function checkIndexes(by: string, log: Log): void {
  const { applied, applying, commit, unappliedBytes } = log;
  check(
    applied <= applying && applying <= commit && commit <= lastIndex(log),
    () => `${by} has applied=${applied} applying=${applying} commit=${commit} last=${lastIndex(log)}`,
  );
  const bytes = windowOf(log).reduce((sum, entry) => sum + (entry.index > applied ? entryBytes(entry) : 0), 0);
  check(unappliedBytes === bytes, () => `${by} counts ${unappliedBytes} bytes to apply instead of ${bytes}`);
}
