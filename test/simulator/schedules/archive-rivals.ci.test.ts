/** Schedules in which two idle clusters write to the register of one archive at the same time. */
import { expect, test, vi } from "vitest";
import { openTimelines, readOverview } from "../../../src/server/archive/overview.ts";
import { Host, play } from "../../server/member/timeline/branch-scene.ts";
import { type Stage, until } from "../joining/stage.ts";
import { ARCHIVE_URL } from "../sim-archive.ts";
import { joining } from "./steps.ts";

const FLAGS = [...joining(1), `--archive=${ARCHIVE_URL}`, "--archive-interval=100ms", "--archive-restore"];
const SEEDS = Array.from({ length: 40 }, (_, seed) => seed);
/** An idle leader looks for other writers once a minute. */
const NOTICED_MS = 90_000;

/** Holds up some uploads for so long that the other cluster takes several steps meanwhile. */
function delayUploads(stage: Stage, seed: number): void {
  const random = stage.random.split(`delays ${seed}`);
  const delay = () => stage.sleep(random.chance(0.3) ? random.logReal(500, 8_000) : 0);
  const seenBy = stage.archive.seenBy.bind(stage.archive);
  vi.spyOn(stage.archive, "seenBy").mockImplementation((...settings) => {
    const archive = seenBy(...settings);
    return {
      ...archive,
      async put(path, content) {
        await delay();
        const stored = await archive.put(path, content);
        await delay();
        return stored;
      },
    };
  });
}

test.for(SEEDS)("production and staging notice each other, and neither replaces the other (seed %i)", (seed) =>
  play(FLAGS, async ([production], stage) => {
    const overview = () => readOverview(stage.archive.stored);
    delayUploads(stage, seed);
    production.start();
    await until(stage, "production has a base", async () => (await overview()).tips[0]?.isSealed === true);
    const otherNetwork = stage.another("staging ", { founders: 1, members: 1 });
    otherNetwork.ledger.isIdle = true;
    const staging = new Host(otherNetwork, 1, ["--wal-segment-bytes=65536", ...FLAGS]);
    staging.start();
    await staging.serves();
    await stage.sleep(NOTICED_MS);

    const { tips, records } = await overview();
    expect(openTimelines(tips, records)).toHaveLength(2);
    for (const { server } of [production, staging]) {
      expect(server.measure().archive?.problems.get("rival") ?? "no rival").toMatch(/^the archive also has/);
    }
  }),
);
