import type { Operation, Report } from "./model.ts";

const EMPTY: Report = {
  title: "Run",
  facts: [],
  durationMs: 60_000,
  members: ["m1", "m2"],
  verdicts: [{ name: "order", isSatisfied: true, checked: 1, summary: "", evidence: [] }],
  operations: [],
  faults: [],
  phases: [],
  messages: [],
  commits: [],
  notes: [],
};

export function largeReport(): Report {
  const operations = Array.from({ length: 200_000 }, (_, i): Operation => {
    const outcome = i % 97 === 0 ? "unknown" : "ok";
    const during = { from: i * 0.29, until: i * 0.29 + (outcome === "ok" ? 1 + (i % 7) : 900) };
    return { client: `c${i % 30}`, member: "m1", kind: "put", text: `put k=${i}.`, outcome, ...during };
  });
  return { ...EMPTY, operations };
}
