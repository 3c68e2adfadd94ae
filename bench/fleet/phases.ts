/** The two phases of a fleet on one cluster: all agents start at once, and then the members restart in turn. */
import { setTimeout as sleep } from "node:timers/promises";
import type { MemberProcess } from "../../test/support/cluster.ts";
import { meanMemoryMiB } from "../peers/costs.ts";
import type { Running } from "../peers/stores.ts";
import type { ClientProcess, Responses, Status } from "./clients.ts";

const POLL_MS = 100;

/** The figures that a phase has only if it gets far enough. */
interface Reached {
  readySeconds?: number;
  changeSeconds?: number;
  memoryMiB?: number;
}

export interface Phase extends Reached {
  readonly name: "start" | "restart";
  /** Why the phase has not finished. The counts then cover only the time until it was stopped. */
  readonly unfinished: string | undefined;
  readonly lostSessions: number;
  readonly agents: Responses["agents"]["report"];
  readonly modest: Responses["modest"]["report"];
}

export const isFlawless = ({ unfinished, lostSessions, modest }: Phase): boolean =>
  unfinished === undefined && lostSessions === 0 && modest.failures.length === 0;

export interface Fleet {
  readonly store: Running;
  readonly size: number;
  readonly agents: ClientProcess<"agents">;
  readonly modest: ClientProcess<"modest">;
  /** The time at which an unfinished phase is stopped. */
  readonly deadline: number;
  readonly interrupted: AbortSignal;
}

class Overdue extends Error {}

/** Yields no further phase after an unfinished one. */
export async function* phasesOf(fleet: Fleet): AsyncGenerator<Phase> {
  await fleet.modest.ask("start");
  const start = await measure(fleet, "start", startAgents);
  yield start;
  if (start.unfinished !== undefined) return;
  const restart = await measure(fleet, "restart", restartMembers);
  yield { ...restart, lostSessions: restart.lostSessions - start.lostSessions };
}

/** `disturb` returns the milliseconds until all were ready. */
async function measure(fleet: Fleet, name: Phase["name"], disturb: (fleet: Fleet) => Promise<number>): Promise<Phase> {
  console.error(`${fleet.store.title}: ${name}`);
  const reached: Reached = {};
  let unfinished: string | undefined;
  try {
    reached.readySeconds = (await disturb(fleet)) / 1_000;
    // A session that the disturbance has cost may end seconds later. Only a renewal shows that it has survived.
    const calmAt = Date.now();
    await statusWith(fleet, "a renewal of each session", ({ renewedAt }) => renewedAt > calmAt);
    const { sentAt, arrivedAt } = await publishChange(fleet);
    reached.changeSeconds = (arrivedAt - sentAt) / 1_000;
    reached.memoryMiB = meanMemoryMiB(fleet.store);
  } catch (error) {
    if (!(error instanceof Overdue)) throw error;
    unfinished = error.message;
  }
  const { lost } = await fleet.agents.ask("status");
  const [agents, modest] = await Promise.all([fleet.agents.ask("report"), fleet.modest.ask("report")]);
  return { name, ...reached, unfinished, lostSessions: lost, agents, modest };
}

async function startAgents(fleet: Fleet): Promise<number> {
  const { at } = await fleet.agents.ask("start");
  const { readyAt } = await statusWith(fleet, "all agents to be ready", ({ ready }) => ready === fleet.size);
  return readyAt - at;
}

async function restartMembers(fleet: Fleet): Promise<number> {
  const { cluster } = fleet.store;
  const startedAt = Date.now();
  // A member refuses the read or the connection until it has caught up.
  const isServing = (member: MemberProcess): Promise<boolean> =>
    cluster
      .client(member)
      .range({ key: "/" }, 2_000)
      .then(
        () => true,
        () => false,
      );
  for (const member of cluster.members) {
    member.signal("SIGTERM");
    await waitFor(fleet, `${member.name} to stop`, () => !member.running);
    member.start();
    await waitFor(fleet, `${member.name} to serve again`, () => isServing(member));
  }
  // The Go client resumes a watch silently, so only an event shows that the watch is back.
  return (await publishChange(fleet)).arrivedAt - startedAt;
}

async function publishChange(fleet: Fleet): Promise<{ sentAt: number; arrivedAt: number }> {
  const change = await waitFor(fleet, "a successful put", async () => {
    const put = await fleet.modest.ask("change");
    return put.revision > 0 && put;
  });
  const status = await statusWith(fleet, "a change to reach all agents", ({ revision }) => revision >= change.revision);
  return { sentAt: change.at, arrivedAt: status.changedAt };
}

function statusWith(fleet: Fleet, what: string, isReached: (status: Status) => boolean): Promise<Status> {
  return waitFor(fleet, what, async () => {
    const status = await fleet.agents.ask("status");
    return isReached(status) && status;
  });
}

/** Returns the first result that is not false. */
async function waitFor<T>(fleet: Fleet, what: string, attempt: () => T | false | Promise<T | false>): Promise<T> {
  while (Date.now() < fleet.deadline) {
    const result = await attempt();
    if (result !== false) return result;
    await sleep(POLL_MS, undefined, { signal: fleet.interrupted });
  }
  throw new Overdue(`the time of --limit ended in the wait for ${what}`);
}
