/** The episodes that a seed draws. Each begins with a whole cluster, which must be whole again after it. */
import { type Episode, loseAll, ORDINARY } from "./episodes.ts";
import { MISTAKES } from "./mistakes.ts";

export const EPISODES: readonly Episode[] = [...ORDINARY, ...MISTAKES];

/** The episodes of members with --archive-restore. */
export const ARCHIVE_EPISODES: readonly Episode[] = [
  { name: "all disks lost", minMembers: 1, play: loseAll },
  ...EPISODES.filter(({ name }) => name === "restart of all" || name === "lost minority"),
];

/** The least number of checks per seed, see EXPECTED_LOOKS. */
export const EXPECTED_WITH_JOIN: Readonly<Record<string, number>> = {
  "histories compared": 50,
  "acknowledged writes found": 1_000,
  "crashes while founding": 0.1,
  "crashes while joining": 0.05,
  "crashes while healing": 0.1,
  "joins without an alert": 0.3,
  "branches compared": 1,
  withdrawals: 0.03,
  "rotations of three or more addresses": 0.05,
  "member lists of a second cluster": 1,
  ...Object.fromEntries([...EPISODES, ...ARCHIVE_EPISODES].map(({ name }) => [`whole after: ${name}`, 0.03])),
};
