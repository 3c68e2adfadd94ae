import { append, countBefore } from "../collections.ts";
import type { History, ListedMember, MembersRequest, MembersStep, Operation } from "../history.ts";
import { Findings, show, type Verdict } from "./verdict.ts";

type Change = Exclude<MembersRequest, { readonly change: "list" }>;

/** A change of the list that an operator can request. */
interface Done {
  readonly step: MembersStep;
  /** The same as in the request, with the id of an added member. */
  readonly change: Change;
  readonly id: bigint;
}

/**
 * Checks that the member list is linearizable in the order of the log, like keys.
 *
 * Every list that a client got is one that the members had agreed on, and not one of the future. A linearizable list,
 * or one in the response to a change, is not older than the newest list that any member had applied at the time of the
 * call. Every change in the log was requested by a client, was not refused, and was made once. Every acknowledged
 * change was made during the call. A removed id never returns. A promoted learner has nine tenths of the entries that
 * had been applied at the time of the request.
 */
export function checkMembers(history: History): Verdict {
  const findings = new Findings("members", ["lists", "linearizable lists", "changes", "promotions"]);
  const { members: steps } = history;
  const positions = new Map<string, number[]>();
  for (const [at, { list }] of steps.entries()) append(positions, textOf(list), at);
  const operations = history.operations.filter(({ request }) => request.kind === "members");

  for (const operation of operations) {
    const { request, outcome, invoked, returned, client, member } = operation;
    if (request.kind !== "members" || outcome.kind !== "ok" || outcome.response.kind !== "members") continue;
    if (returned === undefined) continue;
    findings.count("lists");
    const isFresh = request.change !== "list" || request.linearizable;
    if (isFresh) findings.count("linearizable lists");
    const oldest = isFresh ? lastBefore(steps, invoked.seq) : 0;
    const newest = lastBefore(steps, returned.seq);
    const { list } = outcome.response;
    const found = positions.get(textOf(list)) ?? [];
    if (found.some((at) => at >= oldest && at <= newest)) continue;
    const other = found.at(-1);
    const known = other === undefined ? "which nobody ever had" : `which is that of index ${steps[other]?.index}`;
    findings.report(
      `client ${client} at member ${member}: ${show(request)} answered ${show(list)}, ${known}, where index ` +
        `${steps[oldest]?.index} had been applied: ${show(steps[oldest]?.list)}`,
      invoked.at,
    );
  }

  const open = new Map<string, Operation[]>();
  for (const operation of operations) {
    const { request } = operation;
    if (request.kind !== "members" || request.change === "list" || operation.outcome.kind === "refused") continue;
    append(open, keyOf(request), operation);
  }
  const removed = new Set<bigint>();
  for (const done of changesOf(steps)) {
    findings.count("changes");
    const { step, change, id } = done;
    const waiting = open.get(keyOf(change)) ?? [];
    const asked = waiting.filter((operation) => isFor(operation, done));
    const best = asked.find(({ outcome }) => outcome.kind === "ok") ?? asked[0];
    if (change.change === "add" && removed.has(id)) {
      findings.report(`index ${step.index}: ${id} is added, and was removed before`, step.applied.at);
    }
    if (change.change === "remove") removed.add(id);
    if (change.change === "promote") checkReadiness(findings, history, done, best);
    if (best !== undefined) waiting.splice(waiting.indexOf(best), 1);
    else findings.report(`index ${step.index}: ${show(change)} was done, and nobody waits for it`, step.applied.at);
  }
  for (const { outcome, request, invoked, client, member } of [...open.values()].flat()) {
    if (outcome.kind !== "ok") continue;
    findings.report(`client ${client} at member ${member}: ${show(request)} was answered, and not done`, invoked.at);
  }
  return findings;
}

const READY_PART = 0.9;

function checkReadiness(findings: Findings, history: History, { step }: Done, asked: Operation | undefined): void {
  const before = history.members[lastBefore(history.members, step.applied.seq)];
  const number = before?.learners.find((learner) => step.voters.includes(learner));
  if (asked === undefined || number === undefined) return;
  findings.count("promotions");
  const applied = history.log.findLast((entry) => entry !== undefined && entry.applied.seq < asked.invoked.seq);
  const own = step.logs.get(number) ?? 0;
  const other = applied?.entry.index ?? 0;
  if (own >= READY_PART * other) return;
  findings.report(
    `index ${step.index}: member ${number} is promoted with a log to ${own}, where ${other} had been applied`,
    step.applied.at,
  );
}

/** Whether the request can be that of the change. Their keys are equal. */
function isFor({ request, outcome, invoked, returned }: Operation, { step, id }: Done): boolean {
  if (request.kind !== "members" || invoked.seq > step.applied.seq) return false;
  if (outcome.kind !== "ok") return true;
  if (returned !== undefined && returned.seq < step.applied.seq) return false;
  return request.change !== "add" || (outcome.response.kind === "members" && outcome.response.added === id);
}

function keyOf(change: Change): string {
  const { isLearner, id, peerURL } = { isLearner: "", id: "", peerURL: "", ...change };
  return `${change.change} ${isLearner} ${id} ${peerURL}`;
}

/** The last step that any member had applied at `seq`. -1 if there was none. */
function lastBefore(steps: readonly MembersStep[], seq: number): number {
  return countBefore(steps, ({ applied }) => applied.seq < seq) - 1;
}

/**
 * The changes between successive lists, without those that nobody requests: the first members, and the names and client
 * URLs that members announce.
 */
function changesOf(steps: readonly MembersStep[]): readonly Done[] {
  const done: Done[] = [];
  let before = new Map<bigint, ListedMember>();
  for (const step of steps) {
    const now = new Map(step.list.map((member) => [member.id, member]));
    // The first members of a forced cluster are from a later term.
    if (step.term > 1 && step !== steps[0]) {
      for (const [id, member] of now) {
        const change = changeOf(id, before.get(id), member);
        if (change !== undefined) done.push({ step, change, id });
      }
      for (const id of before.keys()) {
        if (!now.has(id)) done.push({ step, change: { kind: "members", change: "remove", id }, id });
      }
    }
    before = now;
  }
  return done;
}

function changeOf(id: bigint, before: ListedMember | undefined, now: ListedMember): Change | undefined {
  const peerURL = now.peerURLs.join();
  if (before === undefined) return { kind: "members", change: "add", peerURL, isLearner: now.role !== "voter" };
  if (before.role !== "voter" && now.role === "voter") return { kind: "members", change: "promote", id };
  if (before.role !== "replica" && now.role === "replica") return { kind: "members", change: "demote", id };
  if (before.peerURLs.join() !== peerURL) return { kind: "members", change: "update", id, peerURL };
  return undefined;
}

function textOf(list: readonly ListedMember[]): string {
  const rows = list.map(({ id, name, peerURLs, clientURLs, role }) =>
    [id, name, peerURLs.join(), clientURLs.join(), role].join("|"),
  );
  return rows.join(";");
}
