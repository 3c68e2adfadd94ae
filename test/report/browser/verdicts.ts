/** The sentence at the top, and the list of checkers with their evidence. */
import type { Operation, Report, Verdict } from "../model.ts";
import { button, count, describeOperation, duration, element, lines, moment, shortened } from "./text.ts";

const MOST_ROWS = 200;

/** Those with a moment come first, because the others may only have had too little to check. */
export function failuresOf({ verdicts }: Report): Verdict[] {
  const failures = verdicts.filter(({ isSatisfied }) => !isSatisfied);
  return failures.sort((a, b) => Number(a.at === undefined) - Number(b.at === undefined));
}

export function sentenceOf(report: Report): string {
  const { title, verdicts, operations, faults, durationMs } = report;
  const [first, ...more] = failuresOf(report);
  if (first === undefined) {
    const run = `${some(operations.length, "operation")} under ${some(faults.length, "fault")} in ${duration(durationMs)}`;
    return `${title} passed: ${some(verdicts.length, "checker")} found nothing wrong in ${run}.`;
  }
  const when = first.at === undefined ? "" : ` at ${moment(first.at)}`;
  const others = more.length === 0 ? "" : `, and ${some(more.length, "other")}`;
  return `${title} failed the checker “${first.name}”${when}${others}.`;
}

/** The first line of a failure, without the records in it. The list of checkers has the whole text. */
export function reasonOf(failure: Verdict | undefined): string {
  const [line = ""] = failure?.summary.split("\n", 1) ?? [];
  return shortened(line.replace(/\{"\S{60,}\}/g, "{…}"), 400);
}

function some(number: number, noun: string): string {
  return `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
}

export function verdictDetails(verdict: Verdict, show: (operation?: Operation) => void): HTMLElement {
  const { name, isSatisfied, checked, summary, evidence, at } = verdict;
  const passed = checked === 0 ? element("b", "", "– nothing to check") : element("b", "satisfied", "✓ satisfied");
  const state = isSatisfied ? passed : element("b", "failed", "✗ failed");
  const details = element(
    "details",
    "",
    element("summary", "", state, ` ${name}`, element("span", "count", `${count(checked)} checked`)),
    element("p", "summary", lines(summary)),
  );
  details.open = !isSatisfied;
  if (at !== undefined) details.append(button(`Go to ${moment(at)}`, () => show()));
  const rows = evidence.slice(0, MOST_ROWS).map((operation, position) => {
    const cells = [
      `${position + 1}.`,
      button(moment(operation.from), () => show(operation)),
      shortened(operation.client, 24),
      shortened(describeOperation(operation), 2_000),
    ];
    return element("tr", "", ...cells.map((cell) => element("td", "", cell)));
  });
  details.append(element("table", "", ...rows));
  if (evidence.length > MOST_ROWS) details.append(`The time line has ${count(evidence.length - MOST_ROWS)} more.`);
  return details;
}
