/** The sentence at the top, and the list of checkers with their evidence. */
import type { Operation, Report, Verdict } from "../model.ts";
import { button, count, describeOperation, duration, element, lines, moment, shortened } from "./text.ts";

const MOST_ROWS = 200;

export function sentenceOf({ title, verdicts, operations, faults, durationMs }: Report): string {
  const [first, ...more] = verdicts.filter(({ isSatisfied }) => !isSatisfied);
  if (first === undefined) {
    const run = `${some(operations.length, "operation")} under ${some(faults.length, "fault")} in ${duration(durationMs)}`;
    return `${title} passed: ${some(verdicts.length, "checker")} found nothing wrong in ${run}.`;
  }
  const when = first.at === undefined ? "" : ` at ${moment(first.at)}`;
  const who = more.length === 0 ? "is" : `and ${some(more.length, "other")} are`;
  return `${title} failed${when}: the checker “${first.name}” ${who} not satisfied.`;
}

function some(number: number, noun: string): string {
  return `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
}

export function verdictDetails(verdict: Verdict, show: (operation?: Operation) => void): HTMLElement {
  const { name, isSatisfied, checked, summary, evidence, at } = verdict;
  const state = isSatisfied ? element("b", "satisfied", "✓ satisfied") : element("b", "failed", "✗ failed");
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
  if (evidence.length > MOST_ROWS) details.append(`The time line marks ${count(evidence.length - MOST_ROWS)} more.`);
  return details;
}
