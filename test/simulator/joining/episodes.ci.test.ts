/** Plays each episode of the catalog once, amid all kinds of faults. */
import { expect, test } from "vitest";
import { passing, simulator } from "../bundled.ts";
import type { RunResult } from "../run.ts";
import type { Episode } from "./episodes.ts";
import { FAULTS } from "./scene.ts";

const MAX_VARIANTS = 12;
const PATIENT = { timeout: 400_000 };

/** Plays variants of the episode until one has its sign. All of them must pass. */
async function play({ name, minMembers, maxMembers = 3, sign }: Episode, archives: boolean): Promise<RunResult> {
  const members = Math.max(minMembers, Math.min(maxMembers, 3));
  const aim = { only: name, episodes: 1, founders: members, members, archives, faults: [...FAULTS] };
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

for (const episode of simulator.EPISODES) {
  test(`with --join: ${episode.name}`, PATIENT, async () => {
    const { checked } = await play(episode, false);
    expect(checked["acknowledged writes found"]).toBeGreaterThan(0);
  });
}

for (const episode of simulator.ARCHIVE_EPISODES) {
  test(`with an archive: ${episode.name}`, PATIENT, async () => {
    const { checked } = await play(episode, true);
    expect(checked["restores compared"]).toBeGreaterThan(0);
  });
}
