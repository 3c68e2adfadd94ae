/** Plays each episode of the catalog once, amid all kinds of faults. */
import { expect, test } from "vitest";
import { simulator } from "../bundled.ts";
import { playEpisode } from "./play-episode.ts";

for (const episode of simulator.EPISODES) {
  test(`with --join: ${episode.name}`, async () => {
    const { checked } = await playEpisode(episode, { archives: false });
    expect(checked["acknowledged writes found"]).toBeGreaterThan(0);
  });
}

for (const episode of simulator.ARCHIVE_EPISODES) {
  test(`with an archive: ${episode.name}`, async () => {
    const { checked } = await playEpisode(episode, { archives: true });
    expect(checked["restores compared"]).toBeGreaterThan(0);
  });
}
