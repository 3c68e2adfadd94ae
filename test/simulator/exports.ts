/** The entry of the bundle that tests use (bundled.ts). */
export { runDisaster } from "./disasters/run.ts";
export { ARCHIVE_EPISODES, EPISODES, SITE_EPISODES } from "./joining/catalog.ts";
export { createStage, runJoining } from "./joining/run.ts";
export { runPlan } from "./run.ts";
export { runVolumes } from "./volumes/run.ts";
export { World } from "./world.ts";
