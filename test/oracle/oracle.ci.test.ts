import { describe, expect, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { sum } from "../simulator/collections.ts";
import { explain, type Finding, findDifference, list } from "./difference.ts";
import { KINDS } from "./draw.ts";
import { withPair } from "./pair.ts";
import { tokensOf } from "./tokens.ts";

/** Fixed, so that a run of the tests says the same each time; `node scripts/test/oracle.mjs` draws fresh ones. */
const RUNS = [
  { members: 1, seed: "1", operations: 250, hasUsers: false },
  { members: 1, seed: "2", operations: 250, hasUsers: false },
  { members: 3, seed: "3", operations: 250, hasUsers: false },
  // Simple tokens, and signed ones.
  { members: 1, seed: "14", operations: 350, hasUsers: true },
  { members: 3, seed: "6", operations: 350, hasUsers: true },
] as const;

const TIMEOUT_MS = 180_000;

function problemOf(finding: Finding): string | undefined {
  if (finding.kind === "alike") return undefined;
  return finding.kind === "differs" ? explain(finding.difference) : `${list(finding.operations)}\n${finding.why}`;
}

describe("the same, asked of a real etcd (skipped where there is none)", () => {
  const [all, ofUsers] = [new Set<string>(), new Set<string>()];

  test.each(RUNS)("seed $seed, $members member(s), users: $hasUsers", { timeout: TIMEOUT_MS }, async (run) => {
    const { members, seed, operations, hasUsers } = run;
    const counts: Record<string, number> = {};
    const tokens = hasUsers ? tokensOf(seed) : undefined;
    const found = await withPair({ members, tokens }, (pair) => findDifference(pair, seed, operations, counts));
    expect(problemOf(found)).toBeUndefined();
    expect(sum(Object.values(counts))).toBe(operations);
    for (const name of Object.keys(counts)) (hasUsers ? ofUsers : all).add(name);
  });

  test("every method of the service Auth was among them, and done", () => {
    const methods = Object.keys(rpcs).filter((name) => name.startsWith("Auth") && name !== "AuthAuthenticate");
    expect([...methods, "login"].filter((name) => !ofUsers.has(name))).toEqual([]);
  });

  test("every kind of operation was among them, and done", () => {
    expect(KINDS.filter((kind) => !all.has(kind))).toEqual([]);
  });
});
