/** The verdicts in an output folder, and their summary in Markdown. */
import { join } from "node:path";
import { readLines } from "../../test/chaos/events.ts";
import type { ClientKind } from "../../test/chaos/situations/clients/client.ts";
import { hasPassed, type Judgement } from "../../test/chaos/situations/judge.ts";
import { nameOf, type Situation } from "../../test/chaos/situations/situation.ts";
import { UsageError } from "../../test/support/harness.ts";

export const JUDGEMENTS = "judgements.jsonl";
export const VERDICTS = ["better", "equal", "worse", "wrong", "invalid"] as const;

/** A line of judgements.jsonl and of bench/situations.jsonl. */
export interface Judged extends Judgement {
  /** The versions and the machine. */
  readonly origin: string;
  readonly kinds: readonly ClientKind[];
}

/** Returns the last verdict of each situation. */
export function judgedIn(folder: string): Judged[] {
  const all = readLines<Judged>(join(folder, JUDGEMENTS));
  if (all.length === 0) throw new UsageError(`${folder} has no verdicts`);
  return [...new Map(all.map((judged) => [nameOf(judged.situation), judged])).values()];
}

export const countOf = (all: readonly Judged[], verdict: Judged["verdict"]): number =>
  all.filter((judged) => judged.verdict === verdict).length;

/** The verdicts that the summary and the picture name. "wrong" and "invalid" are named only if they occur. */
export const verdictsOf = (all: readonly Judged[]): Judged["verdict"][] =>
  VERDICTS.filter((verdict, index) => index < 3 || countOf(all, verdict) > 0);

export function scoreOf(all: readonly Judged[]): string {
  const counts = verdictsOf(all).map((verdict) => `${countOf(all, verdict)} ${verdict}`);
  return `Quorate beside etcd in ${all.length} situations: ${counts.join(", ")}.`;
}

/** Returns the victims and the duration of the fault. */
export function labelsOf({ members, victims, lasts }: Situation): [string, string] {
  const some = { leader: "leader", follower: "follower", two: "two", "two-followers": "2 followers", all: "all" }[
    victims
  ];
  const duration = lasts === "good" ? "for good" : lasts === "flapping" ? lasts : `${lasts} s`;
  return [members === 1 ? "only member" : `${some} of ${members}`, duration];
}

const listOf = (words: readonly string[]): string => [...new Set(words)].join(", ");

function rowOf({ situation, verdict, above }: Judged): string {
  const harms = listOf(above.map(({ harm }) => harm));
  const users = listOf(above.map(({ subject }) => subject));
  return `| ${[verdict, situation.fault, ...labelsOf(situation), harms, users, situation.seed].join(" | ")} |`;
}

export function summaryOf(all: readonly Judged[]): string {
  const listed = all
    .filter((judged) => judged.verdict === "worse" || !hasPassed(judged))
    .sort((a, b) => a.situation.fault.localeCompare(b.situation.fault));
  const head = ["| Verdict | Fault | Victims | Duration | Harms | Client and route | Seed |", `${"|---".repeat(7)}|`];
  return [
    ...new Set(all.map(({ origin, kinds }) => `${origin}. Clients: ${kinds.join(", ")}.`)),
    "",
    scoreOf(all),
    ...(all.every(hasPassed) ? ["Every fault took effect, and every history of Quorate is linearizable."] : []),
    "",
    "![The verdict of each situation, by fault](situations.svg)",
    ...(listed.length > 0 ? ["", ...head, ...listed.map(rowOf)] : []),
  ].join("\n");
}
