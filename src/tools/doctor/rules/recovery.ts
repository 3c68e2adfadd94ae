/** Gives the problems of lost data and of a lost quorum their next step, from the plan that the commands follow too. */
import { type NextStep, nextStep } from "../../../server/recovery/next-step.ts";
import type { Problem } from "../diagnosis.ts";
import type { Evidence } from "../evidence.ts";
import type { FailureKind } from "../look.ts";
import { listed } from "../wording.ts";

const MANUAL = "disaster-recovery.md#disaster-recovery";
const NO_PROCESS: readonly (FailureKind | undefined)[] = ["refused", "timeout", "no-route", "unknown-host"];
/** A start of the missing members solves these problems. */
const OF_MISSING =
  /^(no-majority|no-leader|member-down|member-not-started|replica-down|unreachable-(refused|timeout|no-route))$/;
/** The other symptoms of a member that needs a command. */
const OF_STUCK =
  /^(different-(histories|clusters)|member-(withdrawn|superseded|waiting|healing|removed)|replica-left-behind|unreachable-(waiting|starting))$/;

/** The problems are sorted, and stay so. */
export function withRecoveryStep(problems: readonly Problem[], evidence: Evidence): Problem[] {
  const next = nextStepFor(evidence);
  // A restart would destroy the last copy.
  if (problems.some(({ kind }) => kind === "data-directory-lost")) return [...problems];
  const all = insert(tlsFailures(evidence), problems);
  if (next === undefined) return all;
  if (next.step.run === undefined) return withStart(all, next);
  // The command would take members for lost that it only cannot reach.
  return all.length > problems.length ? all : withCommand(problems, next, evidence);
}

/** The rules on links need the metrics of running members. A member that waits for its peers has none. */
function tlsFailures({ survey: { looks } }: Evidence): Problem[] {
  const sources = looks.flatMap(({ source }) => source ?? []);
  const failing = new Set(sources.filter(({ hasTlsFailure }) => hasTlsFailure).map(({ name }) => name));
  if (failing.size === 0) return [];
  return [
    {
      kind: "members-disconnected",
      severity: "warning",
      title: `Some members cannot reach each other: the TLS handshakes of ${listed([...failing])} with a peer fail`,
      meaning: "One side refuses the certificate of the other. The wrong file can be on either machine.",
      ifIgnored: "These members can neither heal nor join, and a recovery would not see their data.",
      nextStep:
        "Their logs name the peer and the error. Correct the peer certificate or --peer-trusted-ca-file, and run the doctor again.",
      manual: "secure.md#enable-tls-between-members",
      members: [...new Set(sources.map(({ name }) => name))],
    },
  ];
}

function insert(warnings: readonly Problem[], problems: readonly Problem[]): Problem[] {
  return [...problems.filter(isCritical), ...warnings, ...problems.filter((problem) => !isCritical(problem))];
}

function nextStepFor({ survey: { looks } }: Evidence): NextStep | undefined {
  const isSilent = ({ failure, source }: (typeof looks)[number]) => !source && NO_PROCESS.includes(failure?.kind);
  const asked = looks.filter(({ isGiven, source, failure }) => isGiven || source !== undefined || !failure?.isStranger);
  // A member of etcd or of an earlier release, or one that refuses this program, may have any data.
  if (asked.some((look) => look.source === undefined && !isSilent(look))) return undefined;
  const sources = new Map(
    asked.flatMap(({ source }) => (source ? [[`${source.name} ${source.memberId}`, source]] : [])),
  );
  const silent = asked.filter((look) => look.isGiven && isSilent(look)).map(({ url }) => url);
  return nextStep([...sources.values()], silent);
}

function withStart(problems: readonly Problem[], { step, text, ifLost }: NextStep): Problem[] {
  const ofMissing = problems.find(({ kind }) => OF_MISSING.test(kind));
  // A problem of timelines hides the missing members.
  const first = ofMissing ?? problems.find(({ kind }) => OF_STUCK.test(kind));
  const givesThemUp = !step.start.includes(ifLost?.step.run?.machine ?? "");
  const condition = givesThemUp ? " If they are lost for good, make sure that they never start with their data." : "";
  const otherwise = ifLost ? `${condition} ${ifLost.text}` : "";
  const start = `Start ${step.start.join(", ")}, or repair the network to them.`;
  return problems.map((problem) => {
    // The endpoints may simply be wrong.
    if (problem === first && ifLost && problem.kind.startsWith("unreachable-"))
      return { ...problem, nextStep: `${problem.nextStep} ${text}${otherwise}`, step, stepIfLost: ifLost.step };
    if (problem === first && ifLost)
      return { ...problem, nextStep: `${start} ${text}${otherwise}`, manual: MANUAL, step, stepIfLost: ifLost.step };
    if (problem === first)
      return { ...problem, nextStep: `${problem.nextStep} ${ofMissing ? "" : `${start} `}${text}`, step };
    const waitsForThem = ifLost !== undefined && first !== undefined && OF_STUCK.test(problem.kind);
    return waitsForThem ? { ...problem, nextStep: `${start} Then run the doctor again.` } : problem;
  });
}

function withCommand(problems: readonly Problem[], { step, text }: NextStep, { hasLeader }: Evidence): Problem[] {
  const isSymptom = ({ kind }: Problem): boolean => OF_STUCK.test(kind) || (!hasLeader && OF_MISSING.test(kind));
  const advice = { nextStep: text, manual: MANUAL, step };
  const first = problems.find(isSymptom);
  if (first === undefined) {
    const leftOut: Problem = {
      kind: "member-left-out",
      severity: "warning",
      title: `${step.run?.machine} runs outside the cluster`,
      meaning: "Its data does not fit the cluster that serves, so it cannot join that by itself.",
      ifIgnored: "The cluster has one member less than you expect.",
      members: step.start,
      ...advice,
    };
    return insert([leftOut], problems);
  }
  const later = { nextStep: `First follow the step of "${first.title}". Then run the doctor again.`, manual: MANUAL };
  return problems.map((problem) =>
    isSymptom(problem) ? { ...problem, ...(problem === first ? advice : later) } : problem,
  );
}

const isCritical = ({ severity }: Problem): boolean => severity === "critical";
