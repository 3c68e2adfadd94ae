/** Reads the output of the Go program, and decides whether a run has passed. */

/** The functions of Kubernetes' suite that are not run, with the reasons. */
export const LEFT_OUT: Readonly<Record<string, string>> = {
  RunTestOptionalWatchBookmarksWithCorrectResourceVersion: "only the watch cache sends these bookmarks",
  RunBenchmarkStoreList: "a benchmark",
  RunBenchmarkStoreStats: "a benchmark",
  RunBenchmarkWriteThroughput: "a benchmark",
};

/** The size of a whole run with the version in go.mod. */
export const LEAST = { cases: 67, subtests: 352 };

/** In a whole run, each of these methods must reach a leader and a follower. */
const METHODS = ["Txn", "Range", "RangeStream", "Watch"];
const ROLES = ["leader", "follower"] as const;
const STORES = ["Quorate", "etcd"] as const;
export type Store = (typeof STORES)[number];

interface Calls {
  readonly method: string;
  readonly role: (typeof ROLES)[number];
  readonly count: number;
}

export interface Outcome {
  readonly state: "passed" | "failed" | "skipped";
  /** The number of subtests that have passed. */
  readonly subtests: number;
  readonly calls: readonly Calls[];
  readonly output: string;
}

export type Result = { readonly name: string } & Readonly<Record<Store, Outcome>>;

/** `leader` is the address of the leader. Without it, the roles are unknown and no calls are counted. */
export function outcomeOf(output: string, succeeded: boolean, leader?: string): Outcome {
  const subtests = output.match(/^ +--- PASS: /gm)?.length ?? 0;
  const lines = leader === undefined ? [] : [...output.matchAll(/^calls (\w+) (\S+) (\d+)$/gm)];
  const calls = lines.map(([, method = "", address, count]): Calls => {
    return { method, role: address === leader ? "leader" : "follower", count: Number(count) };
  });
  if (!succeeded) return { state: "failed", subtests, calls, output };
  const isComplete = /^--- PASS: TestCase /m.test(output) && !/^ *--- SKIP: /m.test(output);
  return { state: isComplete ? "passed" : "skipped", subtests, calls, output };
}

export const functionsOf = (cases: readonly string[]): string[] => [
  ...new Set(cases.map((name) => name.replace(/\/.*/, ""))),
];

/** Compares the cases with the functions that Kubernetes exports. */
export function listProblems(exported: readonly string[], cases: readonly string[]): string[] {
  const known = [...functionsOf(cases), ...Object.keys(LEFT_OUT)];
  const repeated = (names: readonly string[]) => names.filter((name, i) => names.indexOf(name) !== i);
  return [
    ...exported
      .filter((name) => !known.includes(name))
      .map((name) => `${name} is not run: add it to cases_test.go, or to LEFT_OUT in verdict.ts`),
    ...known.filter((name) => !exported.includes(name)).map((name) => `${name} is not a function of the suite`),
    ...[...repeated(known), ...repeated(cases)].map((name) => `${name} is listed twice`),
  ];
}

/** Returns a verdict for each case that has not passed on both stores. */
export function caseProblems(results: readonly Result[]): string[] {
  return results.flatMap(({ name, Quorate, etcd }) => {
    const states = `${name}: ${Quorate.state} on Quorate, ${etcd.state} on etcd`;
    if (etcd.state !== "passed") return [`${states}: a fault of the harness, of the test or of etcd`];
    return Quorate.state === "passed" ? [] : [`${states}: a fault of Quorate`];
  });
}

interface Figure {
  readonly label: string;
  readonly least: number;
  readonly of: (outcome: Outcome) => number;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

const FIGURES: readonly Figure[] = [
  { label: "cases passed", least: LEAST.cases, of: ({ state }) => (state === "passed" ? 1 : 0) },
  { label: "subtests passed", least: LEAST.subtests, of: ({ subtests }) => subtests },
  ...METHODS.flatMap((method) =>
    ROLES.map(
      (role): Figure => ({
        label: `${method} calls to a ${role}`,
        least: 1,
        of: ({ calls }) => sum(calls.map((call) => (call.method === method && call.role === role ? call.count : 0))),
      }),
    ),
  ),
];

const total = (results: readonly Result[], store: Store, figure: Figure): number =>
  sum(results.map((result) => figure.of(result[store])));

/** Checks that a whole run has done enough. */
export function sizeProblems(results: readonly Result[]): string[] {
  return STORES.flatMap((store) =>
    FIGURES.flatMap((figure) => {
      const count = total(results, store, figure);
      return count < figure.least ? [`${store}: ${count} ${figure.label}, expected at least ${figure.least}`] : [];
    }),
  );
}

export function table(results: readonly Result[]): string {
  const row = (label: string, cell: (store: Store) => string | number): string =>
    label.padEnd(32) + STORES.map((store) => String(cell(store)).padStart(9)).join("");
  const rows = FIGURES.map((figure) => row(figure.label, (store) => total(results, store, figure)));
  return [row("", (store) => store), ...rows].join("\n");
}
