/** Reads the report from the page, and connects the parts that show it. */
import type { Operation, Report, Verdict } from "../model.ts";
import { attachControls } from "./controls.ts";
import { eventTable } from "./events.ts";
import type { Color } from "./pen.ts";
import { byId, element, lines, visible } from "./text.ts";
import { Timeline } from "./timeline.ts";
import { failuresOf, reasonOf, sentenceOf, verdictDetails } from "./verdicts.ts";

/** A failure is shown with at least this time before it. */
const CONTEXT_MS = 30;
/** A failure without operations is shown with this number of earlier roles of the members that it names. */
const ROLES_BEFORE = 4;
/** A role that began earlier than this before a failure is not shown from its start. */
const CAUSE_MS = 10_000;

/** The time from which the roles of members may explain a failure. */
function causeOf({ phases }: Report, { evidence, members = [] }: Verdict, at: number): number {
  const starts = phases
    .filter(({ member }) => members.length === 0 || evidence.length > 0 || members.includes(member))
    .map(({ from }) => from)
    .filter((from) => from < at && from > at - CAUSE_MS)
    .sort((a, b) => b - a);
  return starts.slice(0, evidence.length > 0 ? 1 : ROLES_BEFORE).at(-1) ?? at;
}

async function readReport(): Promise<Report> {
  const text = atob(byId("data").textContent ?? "");
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return await new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

function start(report: Report): void {
  const failures = failuresOf(report);
  const [failure] = failures;
  const canvas = byId<HTMLCanvasElement>("timeline");
  const timeline = new Timeline(canvas, byId("window"), report);
  const list = eventTable(report, choose);

  function choose(at: number): void {
    timeline.cursor = at;
    const { from, until } = timeline.window;
    timeline.show(at >= from && at <= until ? from : at - timeline.spanMs / 2);
    list(at);
  }

  /** Shows one operation of a verdict, or else all of its evidence and what led to it. */
  function show(verdict: Verdict, operation?: Operation): void {
    const at = operation?.from ?? verdict.at;
    if (at === undefined) return;
    const operations = operation === undefined ? verdict.evidence : [operation];
    const cause = operation === undefined ? causeOf(report, verdict, at) : at;
    const from = operations.reduce((time, one) => Math.min(time, one.from), Math.min(cause, at - CONTEXT_MS));
    const until = operations.reduce((time, one) => Math.max(time, one.until), at);
    timeline.verdict = verdict;
    timeline.show(from - 0.25 * (until - from), 1.5 * (until - from));
    choose(at);
  }

  const showFailure = (): void => failure && show(failure);
  attachControls(canvas, timeline, { choose, showFailure });
  byId("failure").hidden = failure?.at === undefined;
  for (const verdict of [...failures, ...report.verdicts.filter(({ isSatisfied }) => isSatisfied)]) {
    const details = verdictDetails(verdict, (operation) => {
      show(verdict, operation);
      canvas.focus();
    });
    byId("verdicts").append(details);
  }
  for (const [name, text] of report.facts)
    byId("facts").append(element("dt", "", name), element("dd", "", lines(text)));
  byId("legend").append(...legendOf(report));
  followTheme(() => timeline.redraw());
  addEventListener("resize", () => timeline.redraw());
  document.title = visible(`${report.title} ${failure === undefined ? "passed" : "failed"}`);
  byId("verdict").replaceChildren(element("span", failure === undefined ? "satisfied" : "failed", sentenceOf(report)));
  byId("reason").append(visible(reasonOf(failure)));
  choose(0);
  showFailure();
}

function legendOf({ messages, phases }: Report): HTMLElement[] {
  const entries: (readonly [Color, string])[] = [
    ["ok", messages.length === 0 ? "ok" : "ok; commit"],
    ["refused", "refused"],
    ["unknown", "unknown; fault of a member"],
    ["log", messages.length === 0 ? "median and slowest latency" : "median and slowest latency; append"],
    ...[...new Set(phases.map(({ role }) => role))].sort().map((role) => [role, role] as const),
  ];
  if (phases.some(({ isPaused }) => isPaused)) entries.push(["paused", "paused"]);
  if (messages.length > 0) entries.push(["election", "vote"], ["other", "other message (× lost)"]);
  return entries.map(([color, text]) => {
    const sample = element("i", "");
    sample.style.background = `var(--${color})`;
    return element("span", "", sample, text);
  });
}

function followTheme(onChange: () => void): void {
  const prefersDark = matchMedia("(prefers-color-scheme: dark)");
  const { style } = document.documentElement;
  prefersDark.addEventListener("change", onChange);
  byId("theme").addEventListener("click", () => {
    const isDark = style.colorScheme === "" ? prefersDark.matches : style.colorScheme === "dark";
    style.colorScheme = isDark ? "light" : "dark";
    onChange();
  });
}

readReport()
  .then(start)
  .catch((error: unknown) => {
    byId("verdict").textContent = `The report cannot be shown: ${String(error)}`;
  });
