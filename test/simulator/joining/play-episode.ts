import { expect } from "vitest";
import { passing, simulator } from "../bundled.ts";
import type { RunResult } from "../run.ts";
import type { Episode } from "./episodes.ts";
import { FAULTS, type Setup } from "./scene.ts";

const MAX_VARIANTS = 12;

/** Plays variants of the episode until one has its sign. All of them must pass. */
export async function playEpisode(
  { name, minMembers, maxMembers = 3, sign }: Episode,
  setup: Partial<Setup>,
): Promise<RunResult> {
  const members = Math.max(minMembers, Math.min(maxMembers, 3));
  const aim = { only: name, episodes: 1, founders: members, members, ...setup, faults: [...FAULTS] };
  for (let variant = 1; variant <= MAX_VARIANTS; variant++) {
    let hasBegun = false;
    let hasHappened = false;
    const onLine = (line: string): void => {
      hasHappened ||= hasBegun && sign.test(line);
      hasBegun ||= line.endsWith(` episode ${name}`);
    };
    const result = passing(await simulator.runJoining(`${name} ${variant}`, { onLine }, aim));
    expect(result.checked[`whole after: ${name}`]).toBe(1);
    if (hasHappened) return result;
  }
  throw new Error(`the episode did not happen: none of ${MAX_VARIANTS} traces has ${sign}`);
}
