import { type History, type Operation, seqOf } from "../history.ts";
import { isAlarmRefusal } from "./model-alarms.ts";
import { isLogged, type Placement } from "./placement.ts";
import { readKind, readProblem, refusalProblem } from "./reads.ts";
import { compactRevisionAt, revisionAt, type Step, type Truth } from "./truth.ts";
import { Findings, show, type Verdict } from "./verdict.ts";

/**
 * Checks linearizability by revision order. The log defines an order, the model computes the response of every
 * operation in it, and every operation must take effect between its call and its return.
 *
 * - Writes: each acknowledged write is exactly one step of the log, with the response of the model, and took effect
 *   during the call. Each step belongs to a client's operation. A refused operation is no step that changed anything.
 *   An operation with an unknown outcome is one step or none.
 * - Reads: the whole response is the state at the revision in its header. No other member had passed that revision when
 *   the read was called, and some member had reached it when the read returned.
 */
export function checkLinearizability(history: History, truth: Truth, placement: Placement): Verdict {
  const findings = new Findings("linearizability", [
    "writes",
    "txns",
    "reads",
    "reads at old revisions",
    "refused",
    "unknown, placed",
    "unknown, never happened",
  ]);
  findings.count("unknown, placed", placement.unknownPlaced);
  findings.count("unknown, never happened", placement.unknownAbsent);

  for (const operation of placement.unplaced) {
    if (isRefusedBeforeTheLog(truth, operation)) continue;
    findings.report(unplacedMessage(truth, operation), operation.invoked.at);
  }
  for (const step of placement.phantoms) {
    const what = step.result.kind === "ok" ? "took effect" : "was executed";
    findings.report(
      `index ${step.index}: ${show(step.command)} ${what} once more than clients asked for it, or after it was refused`,
      step.applied.at,
    );
  }
  for (const operation of history.operations) {
    if (isLogged(operation)) countWrite(findings, operation);
    else if (readKind(operation) === "linearizable") checkRead(findings, truth, operation);
  }
  return findings;
}

/**
 * A transaction whose ranges cannot be read does not get into the log. Like a read, it must have been refused for the state
 * during the call.
 */
function isRefusedBeforeTheLog(truth: Truth, operation: Operation): boolean {
  const { request, outcome } = operation;
  if (request.kind !== "txn" || outcome.kind !== "refused" || !/required revision/.test(outcome.reason)) return false;
  return refusalProblem(truth, operation, true) === undefined;
}

function countWrite(findings: Findings, { request, outcome }: Operation): void {
  if (outcome.kind === "refused") findings.count("refused");
  if (outcome.kind === "refused" && isAlarmRefusal(outcome.reason)) findings.count("refused by an alarm");
  if (outcome.kind === "ok" && request.kind === "alarm") findings.count("alarm requests");
  else if (outcome.kind === "ok") findings.count(request.kind === "txn" ? "txns" : "writes");
}

function checkRead(findings: Findings, truth: Truth, operation: Operation): void {
  const { outcome, invoked, client, member, request } = operation;
  const who = `client ${client} at member ${member}`;
  if (outcome.kind === "refused") {
    findings.count("refused");
    const problem = refusalProblem(truth, operation, true);
    if (problem !== undefined) findings.report(`${who}: ${problem}`, invoked.at);
  }
  if (outcome.kind !== "ok") return;
  findings.count("reads");
  const ops = request.kind === "txn" ? [...request.success, ...request.failure] : [];
  if (ops.some((op) => op.kind === "range" && op.serializable)) findings.count("partly serializable txns");
  if (request.kind === "txn" && ops.length === 0) findings.count("txns with only conditions");
  const known = revisionAt(truth, invoked.seq);
  const { revision } = outcome.response;
  if (revision < known) {
    findings.report(
      `${who}: stale read: ${show(request)} answered at revision ${revision}, when ${known} had been applied`,
      invoked.at,
    );
    return;
  }
  if (request.kind === "range" && request.revision > 0) {
    findings.count("reads at old revisions");
    const compacted = compactRevisionAt(truth, invoked.seq);
    if (request.revision < compacted) {
      findings.report(`${who}: ${show(request)} was answered below the compact revision ${compacted}`, invoked.at);
    }
  }
  const problem = readProblem(truth, operation);
  if (problem !== undefined) findings.report(`${who}: ${problem}`, invoked.at);
}

/** Names the step that matches best, if there is one. */
function unplacedMessage(truth: Truth, operation: Operation): string {
  const { request, outcome, client, member, invoked, returned } = operation;
  const said = outcome.kind === "ok" ? show(outcome.response) : outcome.kind === "refused" ? outcome.reason : "";
  const during = truth.steps.filter(
    (step) =>
      step.command.kind === request.kind &&
      step.applied.seq > invoked.seq &&
      step.applied.seq < seqOf(returned) &&
      show(step.command) === show(request),
  );
  const candidates = during.length === 0 ? "no step of the log" : during.map(stepText).join("; ");
  return `client ${client} at member ${member}: ${show(request)} answered ${said}, which is explained by ${candidates}`;
}

function stepText({ index, revision, result }: Step): string {
  return `index ${index} at revision ${revision}, which comes to ${result.kind === "ok" ? show(result.response) : result.reasons}`;
}
