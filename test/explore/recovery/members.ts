/** What a machine does by itself when it hears some of its peers. The product's rules decide, and this file executes their verdict. */
import { type Verdict, verdictOf } from "../../../src/server/recovery/rules.ts";
import type { Source } from "../../../src/server/recovery/source.ts";
import {
  type Answer,
  all,
  answerOf,
  bit,
  count,
  EMPTY,
  hasLeader,
  inMask,
  isBorn,
  type Mask,
  machineAt,
  machineNamed,
  type Site,
  starting,
  type Timeline,
  timelineAt,
  type World,
  where,
  withMachine,
  withTimeline,
} from "./world.ts";

export interface Move {
  readonly what: "runs" | "begins" | "joins" | "yields" | "restarts" | "votes" | "heals" | "bootstraps";
  readonly world: World;
}

const verdicts = new WeakMap<Site, Map<string, Verdict>>();

export function verdictAt(world: World, i: number, heard: Mask): Verdict {
  const own = answerOf(world, i);
  const peers = inMask(heard & where(world, ({ mode }) => mode !== "off")).map((each) => answerOf(world, each));
  const known = verdicts.get(world.site) ?? new Map<string, Verdict>();
  verdicts.set(world.site, known);
  const key = [own, ...peers].map((answer: Answer) => answer.key).join();
  if (!known.has(key)) known.set(key, verdictOf(own, peers, machineAt(world, i).mode !== "running"));
  return known.get(key) as Verdict;
}

const timelineOf = (world: World, { name }: Source): Timeline =>
  timelineAt(world, machineAt(world, machineNamed(name)).timeline);
const listedIn = ({ voters, learners, replicas }: Timeline): Mask => voters | learners | replicas;

/** The machine gets the state of the timeline. It becomes a learner, unless it is listed. */
function enter(world: World, i: number, timeline: Timeline): World {
  const learners = listedIn(timeline) & bit(i) ? timeline.learners : timeline.learners | bit(i);
  return withMachine(withTimeline(world, { ...timeline, learners }), i, starting(timeline.number));
}

export function moveOf(world: World, i: number, heard: Mask): Move | undefined {
  const machine = machineAt(world, i);
  const timeline = world.timelines[machine.timeline];
  const { mode, hasYielded } = machine;
  if (mode === "off") return undefined;
  if (timeline === undefined || mode === "healing") return withoutData(world, i, heard);
  if (hasYielded && isBorn(timeline)) return undefined;
  const verdict = verdictAt(world, i, heard);
  const becomes = (changes: Partial<typeof machine>, from = world) => withMachine(from, i, { ...machine, ...changes });
  if (verdict.kind === "wait") return undefined;
  if (verdict.kind === "begin" && timeline.birth !== undefined) {
    const birth = { ...timeline.birth, replaces: verdict.replaces, needs: verdict.needs };
    return { what: "begins", world: becomes({ mode: "running" }, withTimeline(world, { ...timeline, birth })) };
  }
  if (verdict.kind === "yield" && hasYielded) return undefined;
  if (verdict.kind === "yield" && (isBorn(timeline) || mode !== "running"))
    return { what: "yields", world: becomes({ mode: "starting", hasYielded: true }) };
  if (verdict.kind !== "run" && mode === "running") return { what: "restarts", world: becomes({ mode: "starting" }) };
  if (verdict.kind === "join") return { what: "joins", world: enter(world, i, timelineOf(world, verdict.peer)) };
  if (mode !== "running") return { what: "runs", world: becomes({ mode: "running" }) };
  if (!(timeline.learners & bit(i)) || !hasLeader(world, timeline)) return undefined;
  const promoted = { ...timeline, voters: timeline.voters | bit(i), learners: timeline.learners & ~bit(i) };
  return { what: "votes", world: withTimeline(world, promoted) };
}

/** An empty member, or `quorate heal`. */
function withoutData(world: World, i: number, heard: Mask): Move | undefined {
  const verdict = verdictAt(world, i, heard);
  if (verdict.kind === "join") return { what: "joins", world: enter(world, i, timelineOf(world, verdict.peer)) };
  const holders = inMask(heard).filter((each) => answerOf(world, each).kind === "running");
  const known = [...new Set(holders.map((each) => timelineAt(world, machineAt(world, each).timeline)))];
  const [led, ...rivals] = known.filter((timeline) => hasLeader(world, timeline) && isBorn(timeline));
  const isCommand = machineAt(world, i).mode === "healing";
  const mayHeal = led !== undefined && rivals.length === 0 && (isCommand || listedIn(led) & bit(i));
  if (mayHeal) return { what: "heals", world: enter(world, i, led) };

  const settings = world.site.settings[i] ?? 0;
  const empty =
    (heard | bit(i)) & settings & where(world, ({ timeline, mode }) => timeline === EMPTY && mode === "starting");
  const isListed = known.some((timeline) => listedIn(timeline) & bit(i));
  if (isCommand || verdict.kind !== "run" || isListed || settings !== all(world) || 2 * count(empty) <= count(settings))
    return undefined;
  const number = world.timelines.length;
  const roles = { voters: settings, learners: 0, replicas: 0, removed: 0 };
  const founded = withTimeline(world, { number, origin: "founded", ...roles, revision: 2 });
  const run = (each: World, at: number) => withMachine(each, at, { ...starting(number), mode: "running" });
  return { what: "bootstraps", world: inMask(empty).reduce(run, founded) };
}

/** The next move while all machines hear each other. */
export function nextMove(world: World): Move | undefined {
  for (const i of inMask(all(world))) {
    const move = moveOf(world, i, all(world) & ~bit(i));
    if (move !== undefined) return move;
  }
  return undefined;
}
