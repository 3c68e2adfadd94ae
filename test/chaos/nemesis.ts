/** Runs the steps of a plan, and records the faults that took effect. */
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../simulator/random.ts";
import { now, recordEvent } from "./events.ts";
import type { Fault, Scene, Stage } from "./faults/fault.ts";
import { FAULTS } from "./faults/table.ts";
import { retry } from "./operator.ts";
import { GAP_MS, type Plan } from "./plan.ts";

/** The time that a cluster without faults gets to recover. TCP alone can take half of it after a long partition. */
export const RECOVERY_MS = 60_000;
/** A burst of faults waits this long for a cluster that serves, and then lets it serve for SERVICE_MS. */
const LONGEST_OUTAGE_MS = 15_000;
const SERVICE_MS = 500;
/** Membership changes and healing take seconds. Those that start in the last part would prolong the round. */
const EXCLUSIVE_SHARE = 0.85;

/** Resolves when the time of the round is over and all faults are undone. */
export async function runNemesis(stage: Stage, { steps }: Plan): Promise<void> {
  const { cluster } = stage;
  const { directory, seed, seconds } = stage.settings;
  const startedAt = now();
  const calmAt = startedAt + seconds * 1_000;
  const wait = (ms: number): Promise<void> => sleep(Math.max(0, Math.min(ms, calmAt - now())));
  const insist: Scene["insist"] = async (what, attempt) => {
    const result = await retry(calmAt + RECOVERY_MS - now(), attempt);
    if (result !== undefined) return result;
    throw new Error(`not within ${RECOVERY_MS / 1_000} s after the calm: ${what} (${cluster.operator.lastError})`);
  };

  const run = async (name: string, fault: Fault, random: Random): Promise<void> => {
    const from = now();
    if (from >= startedAt + seconds * 1_000 * (fault.isExclusive ? EXCLUSIVE_SHARE : 1)) return;
    const anyone = random.pick(cluster.members);
    const victim = random.chance(0.5) ? cluster.leader : anyone;
    const last = (): Promise<void> => wait(random.logReal(700, 7_000));
    try {
      const effect = await fault.run({ ...stage, random, victim, wait, last, insist });
      if (effect === undefined) return;
      const members = effect.members.map((member) => member.name);
      recordEvent(directory, { kind: "fault", name, members, detail: effect.detail, from, until: now() });
    } catch (error) {
      const text = `${name}, begun at ${from.toFixed(0)}: ${error instanceof Error ? error.message : error}`;
      recordEvent(directory, { kind: "problem", text, at: now() });
    }
  };

  const awaitService = async (): Promise<void> => {
    let isServing = false;
    const until = Math.min(calmAt, now() + LONGEST_OUTAGE_MS);
    const asking = cluster.members.map((member) =>
      retry(until - now(), async () => isServing || (await cluster.operator.revisionAt(member))),
    );
    await Promise.race([...asking, wait(until - now())]);
    isServing = true;
    await wait(SERVICE_MS);
  };

  const running: Promise<void>[] = [];
  let exclusive = Promise.resolve();
  for (const [index, { atMs, fault: name }] of steps.entries()) {
    const gapMs = atMs - (steps[index - 1]?.atMs ?? 0);
    await wait(gapMs);
    if (now() >= calmAt) break;
    // Otherwise a slow machine would never get a leader, and the clients no results.
    if (gapMs >= GAP_MS) await awaitService();
    const fault = FAULTS[name] as Fault;
    const start = (): Promise<void> => run(name, fault, new Random(`chaos ${seed} step ${index}`));
    if (fault.isExclusive) exclusive = exclusive.then(start);
    else running.push(start());
  }
  await Promise.all([wait(calmAt - now()), exclusive, ...running]);
}
