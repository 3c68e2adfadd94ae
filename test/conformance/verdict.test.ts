import { expect, test } from "vitest";
import { caseProblems, LEAST, LEFT_OUT, listProblems, outcomeOf, sizeProblems } from "./verdict.ts";

const PASS = "--- PASS: TestCase (0.10s)\n";
const passed = outcomeOf(PASS, true);
const failed = outcomeOf("--- FAIL: TestCase (0.10s)\n", false);

test.each([
  ["passed", `${PASS}    --- PASS: TestCase/a (0.00s)\n`, true],
  ["skipped", `${PASS}    --- SKIP: TestCase/a (0.00s)\n`, true],
  ["skipped", "--- SKIP: TestCase (0.00s)\nPASS\n", true],
  ["skipped", "testing: warning: no tests to run\nPASS\n", true],
  ["failed", `${PASS}panic: late\n`, false],
])("a case counts as %s with the output %j", (state, output, succeeded) => {
  expect(outcomeOf(output, succeeded).state).toBe(state);
});

test("each exported function is either run or left out with a reason", () => {
  const exported = ["RunTestGet", ...Object.keys(LEFT_OUT)];
  expect(listProblems(exported, ["RunTestGet", "RunTestGet/Variant"])).toEqual([]);
  expect(listProblems([...exported, "RunNew"], ["RunTestGet", "RunTestGet", "RunGone"])).toEqual([
    "RunNew is not run: add it to cases_test.go, or to LEFT_OUT in verdict.ts",
    "RunGone is not a function of the suite",
    "RunTestGet is listed twice",
  ]);
});

test("a failure on etcd changes the verdict, and still fails the run", () => {
  const results = [
    { name: "a", Quorate: passed, etcd: passed },
    { name: "b", Quorate: failed, etcd: passed },
    { name: "c", Quorate: failed, etcd: failed },
  ];
  expect(caseProblems(results)).toEqual([
    "b: failed on Quorate, passed on etcd: a fault of Quorate",
    "c: failed on Quorate, failed on etcd: a fault of the harness, of the test or of etcd",
  ]);
});

test("a run fails if it is too small, or if a method has reached no follower", () => {
  const outcome = outcomeOf(`calls Watch 127.0.0.1:1 5\n${PASS}`, true, "127.0.0.1:1");
  const problems = sizeProblems([{ name: "a", Quorate: outcome, etcd: outcome }]);
  expect(problems).toContain(`Quorate: 1 cases passed, expected at least ${LEAST.cases}`);
  expect(problems).toContain(`Quorate: 0 subtests passed, expected at least ${LEAST.subtests}`);
  expect(problems.filter((problem) => /^Quorate.*Watch/.test(problem))).toEqual([
    "Quorate: 0 Watch calls to a follower, expected at least 1",
  ]);
});
