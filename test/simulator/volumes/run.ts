import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ApiError } from "../../../src/api/errors.ts";
import { runScript } from "../joining/run.ts";
import { drawSetup } from "../joining/scene.ts";
import { converge, type Stage } from "../joining/stage.ts";
import type { RunOptions, RunResult } from "../run.ts";
import { CHECKS, playEpisode } from "./episode.ts";
import { drawVolumePlan, type VolumePlan } from "./plan.ts";
import { Volume } from "./volume.ts";

const WRITE_EVERY_MS = 400;
const VALUE_BYTES = 1_000;

/** What a campaign must have checked, for each seed on average. */
export const EXPECTED_WITH_VOLUMES = Object.fromEntries(Object.values(CHECKS).map((name) => [name, 0.05]));

/** Runs members on volumes of different sizes, which they share with each other and with other programs. */
export function runVolumes(
  seed: string,
  options: RunOptions = {},
  plan: VolumePlan = drawVolumePlan(seed),
): Promise<RunResult> {
  const { voters, replicas } = plan;
  return runScript(seed, options, {
    setup: { ...drawSetup(seed), founders: voters, members: voters, replicas, archives: false, faults: [] },
    play: (stage) => play(stage, plan),
    summarize: ({ ledger, checked, world }) => ({
      faultyMs: world.now,
      operations: { put: ledger.acknowledged },
      checked: checked.counts,
      plan: JSON.stringify(plan),
    }),
  });
}

async function play(stage: Stage, plan: VolumePlan): Promise<void> {
  const { fleet, world } = stage;
  const podOf = (member: number) => must(fleet.members[member], "a member");
  const volumes = plan.volumes.map(({ members, sizeBytes }) => new Volume(members.map(podOf), sizeBytes));
  for (const pod of fleet.members) {
    pod.flags = { "auto-compaction-before-quota": plan.compacts };
    fleet.switchOn(pod);
  }
  await converge(stage, "bootstrap");
  void keepWriting(stage, volumes);
  for (const episode of plan.episodes) await playEpisode(stage, volumes, episode);
  world.finish();
}

/** The ledger writes keys that must survive. One more key is overwritten, so that most of the store is history. */
async function keepWriting({ fleet, ledger, random, sleep }: Stage, volumes: readonly Volume[]): Promise<void> {
  for (;;) {
    await sleep(random.exponential(WRITE_EVERY_MS));
    for (const volume of volumes) volume.enforce();
    if (fleet.serving.length === 0) continue;
    const process = random.pick(fleet.serving);
    if (random.chance(0.2)) void ledger.write(process);
    // Random bytes do not compress.
    const value = Buffer.from(Array.from({ length: VALUE_BYTES }, () => random.below(256)));
    void process.server?.propose({ put: PutRequest.create({ key: "history", value }) }, PATIENT).catch((error) => {
      if (!(error instanceof ApiError)) throw error;
    });
  }
}
