/** node scripts/test/conformance.mjs [WORD...]: see USAGE. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { rpcs } from "../../proto/generated/services.ts";
import { unpack } from "../../scripts/install/tools.ts";
import { hasGo } from "../chaos/porcupine.ts";
import { type Cluster, quorate, startCluster } from "../support/cluster.ts";
import { buildProgram, type Program, runCase } from "./program.ts";
import {
  caseProblems,
  functionsOf,
  LEFT_OUT,
  listProblems,
  type Outcome,
  type Result,
  sizeProblems,
  table,
} from "./verdict.ts";
import { startWithReplica } from "./with-replica.ts";

/** The Kubernetes in go.mod is made for etcd 3.7. */
const ETCD_VERSION = "3.7.5";
/** The test of progress notifications cannot wait for the default of ten minutes. */
const MEMBER_FLAGS = ["--watch-progress-notify-interval=1s"];
/** These tests name revisions by number. The others only need a cluster without keys. */
const NEEDS_NEW_CLUSTER = /^(RunTestList|RunWatchSemantics)(\/|$)/;

const USAGE = `usage: node scripts/test/conformance.mjs [--only-replica] [WORD...]
Runs Kubernetes' storage tests on three Quorate members, and on three members
of etcd ${ETCD_VERSION}. Then runs them through a replica beside three voters.
With words, runs only the cases that have one in their name.
Exit code 1: a test failed, was skipped or is missing. 2: wrong words, a signal,
or something did not build or start.
`;
const BROKEN = 1;
const UNKNOWN = 2;

const interruption = new AbortController();

async function main(words: string[], directory: string): Promise<number> {
  const { values, positionals } = parseArgs({
    args: words,
    allowPositionals: true,
    options: { help: { type: "boolean" }, "only-replica": { type: "boolean" } },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  if (!hasGo()) throw new Error('"go" is not on the PATH. Install Go 1.26 or newer.');
  console.error("checking and building the Go program, which takes some minutes the first time");
  const program = await buildProgram(directory, interruption.signal);
  const problems = listProblems(program.exported, program.cases);
  if (problems.length > 0) return conclude(problems);

  const isWhole = positionals.length === 0;
  const names = isWhole ? program.cases : [...new Set(positionals.flatMap((word) => casesWith(program, word)))];
  if (values["only-replica"]) return conclude(await replicaProblems(program, names));
  const etcd = join(unpack("etcd", ETCD_VERSION), "etcd");
  const results = await compare(program, names, etcd);

  console.log(`\nk8s.io/apiserver ${program.version} on three members of Quorate and of etcd ${ETCD_VERSION}`);
  console.log(`${names.length} cases call ${functionsOf(names).length} of its ${program.exported.length} functions.`);
  for (const [name, reason] of Object.entries(LEFT_OUT)) console.log(`Left out: ${name} (${reason})`);
  console.log(`\n${table(results)}\n`);
  return conclude([
    ...caseProblems(results),
    ...(isWhole ? sizeProblems(results) : []),
    ...(await replicaProblems(program, names)),
  ]);
}

function casesWith(program: Program, word: string): string[] {
  const names = program.cases.filter((name) => name.includes(word));
  if (names.length === 0) throw new Error(`no case has "${word}" in its name: see test/conformance/cases_test.go`);
  return names;
}

interface Target {
  readonly label: string;
  readonly start: () => Promise<Cluster>;
  readonly endpointsOf: (cluster: Cluster) => readonly string[];
}

const threeMembers = (label: string, binary: string): Target => ({
  label,
  start: () => startCluster(3, MEMBER_FLAGS, binary),
  endpointsOf: ({ endpoints }) => endpoints,
});

const REPLICA: Target = {
  label: "a replica",
  start: () => startWithReplica(MEMBER_FLAGS),
  endpointsOf: ({ endpoints }) => endpoints.slice(-1),
};

async function replicaProblems(program: Program, names: readonly string[]): Promise<string[]> {
  const outcomes = await runOn(REPLICA, program, names);
  const problems = outcomes.flatMap(({ state }, i) => (state === "passed" ? [] : `${names[i]}: ${state} on a replica`));
  const subtests = outcomes.reduce((sum, outcome) => sum + outcome.subtests, 0);
  console.log(`Through a replica, ${names.length - problems.length} cases and ${subtests} subtests have passed.`);
  return problems;
}

/** Runs the cases in order, and returns their outcomes. */
async function runOn(target: Target, program: Program, names: readonly string[]): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  let cluster: Cluster | undefined;
  try {
    for (const name of names) {
      cluster ??= await target.start();
      await cluster.client().unary(rpcs.KVDeleteRange, { key: "\0", rangeEnd: "\0" }, { timeoutMs: 30_000 });
      const outcome = await runCase(program, name, cluster, target.endpointsOf(cluster), interruption.signal);
      outcomes.push(outcome);
      console.error(`${name}: ${outcome.state} on ${target.label}`);
      if (outcome.state !== "passed") console.error(outcome.output);
      if (outcome.state !== "passed" || NEEDS_NEW_CLUSTER.test(names[outcomes.length] ?? "")) {
        await cluster.destroy();
        cluster = undefined;
      }
    }
  } finally {
    await cluster?.destroy();
  }
  return outcomes;
}

async function compare(program: Program, names: readonly string[], etcd: string): Promise<Result[]> {
  const runs = [
    runOn(threeMembers("Quorate", quorate), program, names),
    runOn(threeMembers("etcd", etcd), program, names),
  ] as const;
  // Both clusters are removed before an error ends the run.
  await Promise.allSettled(runs);
  const [ours, theirs] = await Promise.all(runs);
  return names.map((name, i) => ({ name, Quorate: ours[i] as Outcome, etcd: theirs[i] as Outcome }));
}

function conclude(problems: readonly string[]): number {
  console.log(problems.join("\n") || "No differences: each case has passed.");
  return problems.length > 0 ? BROKEN : 0;
}

for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => interruption.abort());
const directory = await mkdtemp(join(tmpdir(), "quorate-conformance-"));
try {
  process.exitCode = await main(process.argv.slice(2), directory);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = UNKNOWN;
} finally {
  await rm(directory, { recursive: true });
}
