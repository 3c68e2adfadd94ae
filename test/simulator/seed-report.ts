/** Runs a seed, and returns what its page shows. */
import { withExamples } from "../report/examples.ts";
import type { Interval, Operation, Report, Verdict } from "../report/model.ts";
import type { Violation } from "./history.ts";
import type { Checked } from "./judge.ts";
import { shownOperation, shownWatch } from "./operation-text.ts";
import { Recorder } from "./recorder.ts";
import { type RunOptions, runPlan } from "./run.ts";
import type { Plan } from "./swarm.ts";

/** Messages and commits are kept for this time after a failure. */
const AFTERMATH_MS = 1_000;
const WRITES = /^(put|deleteRange|txn)$/;

/** The kinds of operations that a checker judges. The other checkers look inside the members. */
const JUDGED: Readonly<Record<string, RegExp>> = {
  linearizability: /^(range|put|deleteRange|txn|alarm)$/,
  "general-linearizability": /^(range|put|deleteRange|txn)$/,
  revisions: WRITES,
  serializable: /^serializable$/,
  watch: /^watch$/,
  leases: /^lease(?!Leases)/,
  "lease-lists": /^leaseLeases$/,
  "hash-kv": /^hashKv$/,
  "leader-moves": /^moveLeader$/,
  status: /^status$/,
  members: /^members$/,
};

/** The first run finds the moment of the failure, so that the second one can record the details before it. */
export async function reportOf(plan: Plan, options: RunOptions): Promise<Report> {
  const plain = await runPlan(plan, options);
  const recorder = new Recorder(plain.failure && plain.failure.at + AFTERMATH_MS);
  const { traceHash, simulatedMs: end } = await runPlan(plan, { ...options, recorder });
  if (traceHash !== plain.traceHash || recorder.result === undefined) {
    throw new Error(`seed ${plan.seed} has the trace hash ${plain.traceHash}, but ${traceHash} when it is recorded`);
  }
  const { history, checked } = recorder.result;
  const operations = [
    ...history.operations.map((operation) => shownOperation(operation, end)),
    ...history.streams.flatMap(shownWatch),
  ];
  const ended = <Item extends Interval>(item: Item): Item => ({ ...item, until: Math.min(item.until, end) });
  const { messages, commits, notes, phases, faults } = recorder;
  const excerpts = Object.entries({ messages, commits, "other events": notes }).flatMap(([name, { items, total }]) => {
    const [from, until] = [items[0], items.at(-1)].map(
      (item) => item && ("at" in item ? item.at : item.from).toFixed(),
    );
    const text = `${items.length} of ${total}, from ${from} to ${until} ms`;
    return items.length < total ? [[`Recorded ${name}`, text] as const] : [];
  });
  return {
    title: `Seed ${plan.seed}`,
    facts: [...excerpts, ["Trace hash", traceHash], ["Plan", plain.plan]],
    durationMs: end,
    members: [...new Set(phases.map(({ member }) => member))].sort((a, b) => Number(a.slice(1)) - Number(b.slice(1))),
    verdicts: verdictsOf(checked, operations),
    operations,
    faults: faults.map(ended),
    phases: phases.map(ended),
    messages: messages.items,
    commits: commits.items,
    notes: notes.items,
  };
}

function verdictsOf({ counts, violations }: Checked, operations: readonly Operation[]): Verdict[] {
  const checks = Object.entries(counts).map(([key, count]) => {
    const [checker = "", what] = key.split(/: (.*)/);
    return { checker, what, count };
  });
  return [...new Set([...violations, ...checks].map(({ checker }) => checker))].map((name) => {
    const own = checks.filter(({ checker }) => checker === name);
    const checked = own.reduce((sum, { count }) => sum + count, 0);
    const violation = violations.find(({ checker }) => checker === name);
    if (violation !== undefined) {
      const evidence = evidenceOf(violation, operations);
      const { message: summary, at } = violation;
      const named = [...summary.matchAll(/\b(?:members? |leader |m)(\d+)(?: and (\d+))?/g)].flatMap(
        ([, ...numbers]) => numbers,
      );
      const members = named.filter(Boolean).map((number) => `m${number}`);
      return { name, checked, isSatisfied: false, summary, at, evidence, members };
    }
    const summary = own.map(({ what, count }) => `${what}: ${count}`).join(", ");
    return withExamples({ name, checked, isSatisfied: true, summary, evidence: [] }, JUDGED[name], operations);
  });
}

/**
 * A checker reports an operation with the time of its start or its end. The write that was acknowledged last before it
 * shows what the operation should have seen.
 */
function evidenceOf({ checker, at }: Violation, operations: readonly Operation[]): Operation[] {
  const matches = operations.filter(
    ({ from, until, outcome }) => from === at || (until === at && outcome !== "unknown"),
  );
  const judged = matches.filter(({ kind }) => JUDGED[checker]?.test(kind));
  const accused = judged.length > 0 ? judged : matches;
  const start = accused[0]?.from;
  if (start === undefined) return [];
  const writes = operations.filter(
    ({ kind, outcome, until }) => outcome === "ok" && until < start && WRITES.test(kind),
  );
  return [...writes.sort((a, b) => a.until - b.until).slice(-1), ...accused];
}
