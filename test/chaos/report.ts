/** Draws a round as a page, from the files in its directory. */
import { join } from "node:path";
import { withExamples } from "../report/examples.ts";
import type { Interval, Note, Operation, Phase, Report } from "../report/model.ts";
import { writePage } from "../report/page.ts";
import { checkRound, operationsOf, type Verdict } from "./check.ts";
import { type ChaosEvent, eventsOf, roundOf } from "./events.ts";

/** The kinds of operations that a checker judges, by a word of its name. */
const JUDGED: readonly (readonly [word: string, kinds: RegExp])[] = [
  ["lost", /^(put|deleteRange|txn)$/],
  ["linearizable", /^(range|put|deleteRange|txn)$/],
  ["serializable", /^range$/],
  ["watch", /^watch$/],
  ["lease", /^lease/],
  ["lock", /^(lock|hold)$/],
  ["permission", /^login$|Permission$/],
];

/** The duration of these says nothing about the cluster. */
const WAITS = /^(watch|lock|hold)$/;

const KILLS = /^(kill|power-loss)-/;

/** Returns the path of the page. A caller that has checked the round passes the verdicts. */
export async function writeChaosReport(directory: string, verdicts = checkRound(directory)): Promise<string> {
  const file = join(directory, "report.html");
  await writePage(file, reportOf(directory, verdicts));
  return file;
}

function reportOf(directory: string, verdicts: readonly Verdict[]): Report {
  const { seed, members: initialMembers, network, startedAt, calmAt, endedAt, electionMs } = roundOf(directory);
  const events = eventsOf(directory);
  const recorded = operationsOf(directory);
  // Members and clients may have started before the round.
  const times = [...recorded.flatMap(({ from, until }) => [from, until]), ...events.map(timeOf)];
  const start = times.reduce((a, b) => Math.min(a, b), startedAt);
  const durationMs = times.reduce((a, b) => Math.max(a, b), endedAt) - start;
  const shifted = <Item extends Interval>(item: Item): Item => ({
    ...item,
    from: item.from - start,
    until: item.until - start,
  });
  const operations = recorded.map((one): Operation => shifted(WAITS.test(one.kind) ? { ...one, isWait: true } : one));
  const faults = events.filter((event) => event.kind === "fault");
  const phases = phasesOf(events, start + durationMs);
  const named = events.flatMap((event) =>
    event.kind === "fault" ? event.members : "member" in event ? [event.member] : [],
  );
  const members = [...new Set([...initialMembers, ...named])];
  const notes = [...events.flatMap(notesOf), { who: "nemesis", text: "all faults are undone", at: calmAt }];
  return {
    title: `Round ${seed}`,
    facts: [
      ["Settings", `seed ${seed}, ${initialMembers.length} members, ${network}, election timeout ${electionMs} ms`],
      [
        "Members",
        "A leader is drawn until it is killed or a later term has a leader. Members that were killed together are drawn as down until the last one is started.",
      ],
    ],
    durationMs,
    members,
    verdicts: verdicts.map((verdict) => {
      const at = verdict.isSatisfied ? undefined : momentOf(verdict, events);
      const words = verdict.isSatisfied ? [] : verdict.summary.split(/[\s,:;]+/);
      const shown = {
        ...verdict,
        summary: verdict.summary.replaceAll("; ", "\n"),
        evidence: verdict.evidence.map(shifted),
        at: at === undefined ? undefined : at - start,
        members: members.filter((member) => words.includes(member)),
      };
      return withExamples(shown, JUDGED.find(([word]) => verdict.name.includes(word))?.[1], operations);
    }),
    operations,
    faults: faults.map(shifted),
    phases: phases.map(shifted),
    messages: [],
    commits: [],
    notes: notes.map((note) => ({ ...note, at: note.at - start })),
  };
}

function timeOf(event: ChaosEvent): number {
  return event.kind === "fault" ? event.from : event.at;
}

function phasesOf(events: readonly ChaosEvent[], end: number): Phase[] {
  const seen = events.filter((event) => event.kind === "leader").sort((a, b) => a.at - b.at);
  const leaders = seen.filter(
    (one) => one === seen.find(({ member, term }) => member === one.member && term === one.term),
  );
  const down = events
    .filter((event) => event.kind === "fault")
    .filter(({ name }) => KILLS.test(name))
    .flatMap(({ members, from, until }) => members.map((member): Phase => ({ member, role: "down", from, until })));
  const leading = leaders.map(({ member, term, at }): Phase => {
    const kills = down.filter((one) => one.member === member && one.from > at).map(({ from }) => from);
    const until = Math.max(at, Math.min(leaders.find((other) => other.term > term)?.at ?? end, ...kills));
    return { member, role: "leader", term, from: at, until };
  });
  return [...down, ...leading];
}

function notesOf(event: ChaosEvent): Note[] {
  if (event.kind === "problem") return [{ who: "problem", text: event.text, at: event.at }];
  if (event.kind !== "end") return [];
  const text = event.isBack ? `ends with hash ${event.hash} at revision ${event.revision}` : "is not back";
  return [{ who: event.member, text, at: event.at }];
}

/** The moment that the checker names, or else the time of the event that the summary describes. */
function momentOf({ at, summary }: Verdict, events: readonly ChaosEvent[]): number | undefined {
  if (at !== undefined) return at;
  const term = Number(/\bterm (\d+)/.exec(summary)?.[1]);
  const event =
    events.find((one) => one.kind === "problem" && summary.includes(one.text)) ??
    events.findLast((one) => one.kind === "leader" && one.term === term) ??
    events.find((one) => one.kind === "end" && summary.startsWith(`${one.member} `));
  return event && timeOf(event);
}
