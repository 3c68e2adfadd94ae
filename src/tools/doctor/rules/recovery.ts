/** Gives the problems of lost data and of a lost quorum their next step, from the plan that the commands follow too. */
import { type NextStep, nextStep, type Step } from "../../../server/recovery/next-step.ts";
import { savingWrites, withAdvice } from "../advice.ts";
import type { Problem } from "../diagnosis.ts";
import type { Advice, Evidence } from "../evidence.ts";
import { isOfCertificate } from "../faults.ts";
import { listed } from "../wording.ts";
import { NO_PROCESS } from "./addresses.ts";

const MANUAL = "disaster-recovery.md#disaster-recovery";
/** A start of the missing members solves these problems. */
const OF_MISSING =
  /^(no-majority|no-leader|member-down|member-not-started|replica-down|unreachable-(refused|timeout|no-route))$/;
const OF_FAULT = /^member-(certificate|moved)$/;
/** The other symptoms of a member that needs a command. */
const OF_STUCK =
  /^(different-(histories|clusters)|member-(withdrawn|superseded|waiting|healing|removed)|replica-left-behind|unreachable-(waiting|starting))$/;

/** The problems are sorted, and stay so. */
export function withRecoveryStep(problems: readonly Problem[], evidence: Evidence): Problem[] {
  // A restart would destroy the last copy.
  if (problems.some(({ kind }) => kind === "data-directory-lost")) return withOneStep(problems);
  const all = insert(tlsFailures(evidence), problems);
  const cause = all.find(({ kind, severity }) => severity === "critical" && OF_FAULT.test(kind));
  // These members have their data, so the quorum is not lost.
  if (cause !== undefined)
    return withOneStep(all.map((each) => (OF_MISSING.test(each.kind) ? after(cause, each) : each)));
  const next = nextStepFor(evidence);
  if (next === undefined) return withOneStep(all);
  return withOneStep(
    next.step.run === undefined ? withStart(all, next, evidence) : withCommand(all, next, evidence),
    next,
  );
}

const after = (first: Problem, problem: Problem): Problem =>
  withAdvice(problem, { nextStep: `First follow the step of "${first.title}". Then run the doctor again.` });

/** Two steps at a time could stop two members. The step of the plan comes before those of the rules. */
function withOneStep(problems: readonly Problem[], next?: NextStep): Problem[] {
  const withSteps = problems.filter(({ step }) => step !== undefined);
  const first = withSteps.find(({ step }) => step === next?.step) ?? withSteps[0];
  return problems.map((problem) => (first && problem.step && problem !== first ? after(first, problem) : problem));
}

/** The rules on links need the metrics of running members. A member that waits for its peers has none. */
function tlsFailures({ survey: { looks } }: Evidence): Problem[] {
  const sources = looks.flatMap(({ source }) => source ?? []);
  const failing = new Set(sources.filter(({ hasTlsFailure }) => hasTlsFailure).map(({ name }) => name));
  // The finding about that address names the member with the wrong certificate.
  if (failing.size === 0 || looks.some(({ failure }) => isOfCertificate(failure?.kind))) return [];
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
  // A member of etcd, or one that refuses this program, may have any data.
  if (asked.some((look) => look.source === undefined && !isSilent(look))) return undefined;
  const sources = new Map(
    asked.flatMap(({ source }) => (source ? [[`${source.name} ${source.memberId}`, source]] : [])),
  );
  const silent = asked.filter((look) => look.isGiven && isSilent(look)).map(({ url }) => url);
  return nextStep([...sources.values()], silent);
}

function withStart(
  problems: readonly Problem[],
  { step, text, ifLost, otherwise }: NextStep,
  { hasLeader }: Evidence,
): Problem[] {
  const ofMissing = problems.find(({ kind }) => OF_MISSING.test(kind));
  // A problem of timelines hides the missing members.
  const first = ofMissing ?? problems.find(({ kind }) => OF_STUCK.test(kind));
  if (first === undefined) return [...problems];
  const givesThemUp = !step.start.includes(ifLost?.step.run?.machine ?? "");
  const condition = givesThemUp ? "If they are lost for good, make sure that they never start with their data. " : "";
  const ofPlan = ifLost && [{ text: `${condition}${ifLost.text}`, step: ifLost.step }];
  // If no member answers, the endpoints may simply be wrong.
  const keepsText = first.kind.startsWith("unreachable-") ? !hasLeader : first === ofMissing && ifLost === undefined;
  const advised = {
    ...withAdvice(first, {
      nextStep: keepsText ? first.nextStep : text,
      step,
      laterSteps: [...(otherwise ? [otherwise] : []), ...(ofPlan ?? ofMissing?.laterSteps ?? [])],
    }),
    stepIfLost: ifLost?.step,
    manual: keepsText ? first.manual : MANUAL,
  };
  const waitsForThem = ({ kind }: Problem): boolean => ifLost !== undefined && OF_STUCK.test(kind);
  return problems.map((problem) =>
    problem === first ? advised : waitsForThem(problem) ? after(first, problem) : problem,
  );
}

/** A member that has left its cluster serves its snapshot only until it is healed. */
function savingBefore({ run }: Step, evidence: Evidence): Advice | undefined {
  const look = evidence.survey.looks.find(({ source }) => source?.kind === "withdrawn" && source.name === run?.machine);
  return look && run?.command === "heal" ? savingWrites(evidence, run.machine, look.url) : undefined;
}

function withCommand(
  problems: readonly Problem[],
  { step, text, otherwise, ifLost }: NextStep,
  evidence: Evidence,
): Problem[] {
  const { hasLeader } = evidence;
  const isSymptom = ({ kind }: Problem): boolean => OF_STUCK.test(kind) || (!hasLeader && OF_MISSING.test(kind));
  const saving = savingBefore(step, evidence);
  const advice = {
    nextStep: saving ? `${saving.nextStep} ${text}` : text,
    command: saving?.command,
    step,
    laterSteps: ifLost || otherwise ? [ifLost, otherwise].flatMap((each) => each ?? []) : undefined,
  };
  const first = problems.find(isSymptom);
  if (first === undefined) {
    const leftOut: Problem = {
      kind: "member-left-out",
      severity: "warning",
      title: `${step.run?.machine} runs outside the cluster`,
      meaning: "Its data does not fit the cluster that serves, so it cannot join that by itself.",
      ifIgnored: "The cluster has one member less than you expect.",
      members: step.start,
      manual: MANUAL,
      ...advice,
    };
    return insert([leftOut], problems);
  }
  return problems.map((problem) => {
    if (!isSymptom(problem)) return problem;
    const advised =
      problem === first ? { ...withAdvice(problem, advice), stepIfLost: ifLost?.step } : after(first, problem);
    return { ...advised, manual: MANUAL };
  });
}

const isCritical = ({ severity }: Problem): boolean => severity === "critical";
