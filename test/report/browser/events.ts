/** The table of the events around one moment. It has in words what the time line has as a picture. */
import type { Report } from "../model.ts";
import { describeFault } from "./lanes.ts";
import { describeMessage, describePhase } from "./members.ts";
import { button, byId, describeOperation, element, moment, shortened } from "./text.ts";
import { firstWhere } from "./track.ts";

const BEFORE = 24;
const AFTER = 12;

interface Row {
  readonly at: number;
  readonly who: string;
  readonly group: "operations" | "messages" | "always" | "failure";
  readonly text: () => string;
}

function rowsOf({ operations, faults, phases, messages, commits, notes, verdicts }: Report): Row[] {
  const rows: Row[] = [];
  const add = (group: Row["group"], at: number, who: string, text: () => string): void => {
    rows.push({ at, who, group, text });
  };
  for (const one of faults) {
    add("always", one.from, "fault", () => describeFault(one));
    if (one.until > one.from) add("always", one.until, "fault", () => `ends: ${describeFault(one)}`);
  }
  for (const one of notes) add("always", one.at, one.who, () => one.text);
  for (const one of phases) add("always", one.from, one.member, () => `is ${describePhase(one)}`);
  for (const one of commits) add("messages", one.at, one.member, () => `commits ${one.index}: ${one.text}`);
  for (const one of messages) add("messages", one.from, one.sender, () => describeMessage(one));
  for (const one of operations) add("operations", one.from, one.client, () => describeOperation(one));
  for (const { at, name, summary } of verdicts) {
    if (at !== undefined) add("failure", at, "failure", () => `${name}: ${summary.split("\n", 1)[0]}`);
  }
  return rows.sort((a, b) => a.at - b.at);
}

/** Returns the function that lists the events around a moment. `goTo` is called with a moment that the user chooses. */
export function eventTable(report: Report, goTo: (at: number) => void): (at: number) => void {
  const all = rowsOf(report);
  const filter = byId<HTMLInputElement>("filter");
  const operations = byId<HTMLInputElement>("with-operations");
  const messages = byId<HTMLInputElement>("with-messages");
  messages.parentElement?.toggleAttribute("hidden", report.messages.length === 0);
  let rows = all;
  let chosenAt = 0;
  let position = 0;

  const render = (): void => {
    const first = Math.max(0, position - BEFORE);
    const shown = rows.slice(first, position + AFTER).map(({ at, who, group, text }, offset) => {
      const cells = [button(moment(at, 0.01), () => goTo(at)), shortened(who, 24), shortened(text(), 2_000)];
      const row = element("tr", group === "failure" ? "failed" : "", ...cells.map((cell) => element("td", "", cell)));
      row.classList.toggle("chosen", first + offset === position);
      return row;
    });
    const table = byId("events");
    const hadFocus = table.contains(document.activeElement);
    table.replaceChildren(...(shown.length > 0 ? shown : [element("tr", "", element("td", "", "No event matches."))]));
    if (hadFocus) table.querySelector<HTMLElement>(".chosen button")?.focus({ preventScroll: true });
    byId("around").textContent = `Events around ${moment(chosenAt)}`;
  };
  const list = (at: number): void => {
    chosenAt = at;
    position = firstWhere(rows.length, (one) => (rows[one] as Row).at >= at);
    render();
  };
  const select = (): void => {
    const wanted = filter.value.toLowerCase();
    const isOn = { operations: operations.checked, messages: messages.checked, always: true, failure: true };
    const matches = ({ who, text }: Row): boolean => wanted === "" || `${who} ${text()}`.toLowerCase().includes(wanted);
    rows = all.filter((row) => isOn[row.group] && matches(row));
    list(chosenAt);
  };
  for (const input of [filter, operations, messages]) input.addEventListener("input", select);
  for (const [id, sign] of Object.entries({ earlier: -1, later: 1 })) {
    byId(id).addEventListener("click", () => {
      const next = Math.max(0, Math.min(rows.length - 1, position + sign * (BEFORE + AFTER)));
      goTo(rows[next]?.at ?? chosenAt);
      // Many events can have the same time.
      position = next;
      render();
    });
  }
  return list;
}
