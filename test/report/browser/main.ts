/** Reads the report from the page, and connects the parts that show it. */
import type { Operation, Report, Verdict } from "../model.ts";
import { attachControls } from "./controls.ts";
import { eventTable } from "./events.ts";
import type { Color } from "./pen.ts";
import { byId, element, lines, shortened, visible } from "./text.ts";
import { Timeline } from "./timeline.ts";
import { sentenceOf, verdictDetails } from "./verdicts.ts";

/** A failure is shown with at least this time before it. */
const CONTEXT_MS = 30;
/** A change of a role within this time before a failure may be its cause. */
const CAUSE_MS = 3_000;

async function readReport(): Promise<Report> {
  const text = atob(byId("data").textContent ?? "");
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return await new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

function start(report: Report): void {
  const failures = report.verdicts.filter(({ isSatisfied }) => !isSatisfied);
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
    const causes = report.phases.filter(({ from }) => from < at && from > at - CAUSE_MS && operation === undefined);
    const cause = causes.reduce((latest, { from }) => Math.max(latest, from), causes[0]?.from ?? at);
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
  byId("reason").append(visible(shortened(failure?.summary.split("\n", 1)[0] ?? "", 500)));
  choose(0);
  showFailure();
}

function legendOf({ messages, phases }: Report): HTMLElement[] {
  const entries: (readonly [Color, string])[] = [
    ["ok", messages.length === 0 ? "ok" : "ok, and commits with their index"],
    ["refused", "refused"],
    ["unknown", "outcome unknown, and faults of a member"],
    ["log", messages.length === 0 ? "median and slowest latency" : "median and slowest latency, and appends"],
    ...[...new Set(phases.map(({ role }) => role))].sort().map((role) => [role, role] as const),
  ];
  if (messages.length > 0) entries.push(["election", "votes"], ["other", "other messages (× is lost)"]);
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
