/** What an operator and a fault do to a machine. */
import type { Birth } from "../../../src/server/datadir/timeline/birth.ts";
import {
  bit,
  count,
  idOf,
  inMask,
  isBorn,
  type Mask,
  machineAt,
  nameOf,
  starting,
  type Timeline,
  urlOf,
  type World,
  withMachine,
  withTimeline,
} from "./world.ts";

/** The clock raises the revision of each recovery above those of all earlier ones. */
const RAISE = 1_000;

/** What a backup or a disk has. Its `voters` are 0 if they have other addresses. */
export type Data = Pick<Timeline, "number" | "revision" | "voters">;

function begin(world: World, i: number, fields: Partial<Timeline>): World {
  const number = world.timelines.length;
  const roles = { voters: bit(i), learners: 0, replicas: 0, removed: 0 };
  const timeline: Timeline = { number, origin: "founded", ...roles, revision: RAISE * number, ...fields };
  return withMachine(withTimeline(world, timeline), i, starting(number));
}

function birthOf(world: World, i: number, data: Data, lost: Mask): Birth {
  const voters = count(data.voters) > 1 && data.voters & bit(i) ? data.voters : (world.site.settings[i] ?? 0);
  const replaces = inMask(voters).map((at) => ({ name: nameOf(at), urls: [urlOf(at)], isLost: (lost & bit(at)) > 0 }));
  const revision = RAISE * world.timelines.length;
  return { source: idOf(data.number), replaces, formerRevision: data.revision, revision };
}

export function restore(world: World, i: number, data: Data, lost: Mask = 0): World {
  return begin(world, i, { origin: "restored", birth: birthOf(world, i, data, lost) });
}

/** Undefined if the disk is empty. */
export function ownData(world: World, i: number): Data | undefined {
  const timeline = world.timelines[machineAt(world, i).timeline];
  if (timeline?.birth === undefined || isBorn(timeline)) return timeline;
  return { number: timeline.number, revision: timeline.birth.formerRevision, voters: 0 };
}

export function forceByFlag(world: World, i: number, data: Data): World {
  return begin(world, i, { origin: "forced", birth: { ...birthOf(world, i, data, 0), isAlone: true } });
}

/** `former` lists the machine as a replica. */
export function failOver(world: World, i: number, former: Timeline): World {
  const birth = { ...birthOf(world, i, former, former.voters), needs: 0 };
  const supersedes = [idOf(former.number), ...(former.supersedes ?? [])];
  return begin(world, i, { origin: "forced", birth, supersedes, replicas: former.replicas & ~bit(i) });
}

/** The disk of a member that was tried alone. */
export const useTrialDisk = (world: World, i: number): World => begin(world, i, { revision: 3 });

export const heal = (world: World, i: number): World =>
  withMachine(world, i, { ...machineAt(world, i), mode: "healing" });

export function remove(world: World, i: number, timeline: Timeline): World {
  const changed = { ...timeline, voters: timeline.voters & ~bit(i), removed: timeline.removed | bit(i) };
  return withMachine(withTimeline(world, changed), i, { timeline: -1, mode: "off", hasYielded: false });
}
