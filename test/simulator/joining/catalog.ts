/** The episodes that a seed draws. Each begins with a whole cluster, which must be whole again after it. */

import { OF_THE_ARCHIVE } from "./archive/episodes.ts";
import { type Episode, ORDINARY } from "./episodes.ts";
import { MISTAKES } from "./mistakes.ts";
import { NIGHTLY_SNAPSHOTS, RETURNING_VOLUMES, STAGING_DURING_OUTAGE } from "./returning-disks.ts";
import type { Setup } from "./scene.ts";
import { DRILL } from "./sites/drill.ts";
import { FAILOVERS } from "./sites/failovers.ts";
import { MOVES } from "./sites/moves.ts";
import { REFUSED_FAILOVER } from "./sites/refused-failover.ts";
import { REINSTALLED_SITES } from "./sites/reinstalled.ts";
import { OF_REPLICAS } from "./sites/replicas.ts";

export const EPISODES: readonly Episode[] = [...ORDINARY, ...MISTAKES, NIGHTLY_SNAPSHOTS];

/** The episodes of members with --archive-restore. */
export const ARCHIVE_EPISODES: readonly Episode[] = [
  ...OF_THE_ARCHIVE,
  RETURNING_VOLUMES,
  STAGING_DURING_OUTAGE,
  ...EPISODES.filter(({ name }) => name === "restart of all" || name === "lost minority"),
];

export const SITE_EPISODES: readonly Episode[] = [
  ...MOVES,
  ...FAILOVERS,
  ...OF_REPLICAS,
  DRILL,
  REFUSED_FAILOVER,
  REINSTALLED_SITES,
];

export function episodesOf({ archives, replicas }: Setup): readonly Episode[] {
  const common = archives ? ARCHIVE_EPISODES : EPISODES;
  return replicas > 0 ? [...common, ...SITE_EPISODES] : common;
}

/** The least number of checks per seed, see EXPECTED_LOOKS. */
export const EXPECTED_WITH_JOIN: Readonly<Record<string, number>> = {
  "timelines compared": 50,
  "acknowledged writes found": 1_000,
  "crashes while founding": 0.1,
  "crashes while joining": 0.05,
  "crashes while healing": 0.1,
  "joins without an alert": 0.3,
  "branches compared": 1,
  "revisions compared after a recovery": 0.03,
  "restores compared": 1,
  "originals refused at their start": 0.01,
  "originals refused after a partition": 0.01,
  withdrawals: 0.03,
  "rotations of three or more addresses": 0.05,
  "member lists of a second cluster": 1,
  ...Object.fromEntries(EPISODES.map(({ name }) => [`whole after: ${name}`, 0.03])),
};

/** The same if all seeds have replicas. */
export const EXPECTED_WITH_SITES: Readonly<Record<string, number>> = {
  "acknowledged writes found": 1_000,
  "votes compared with roles": 10,
  "sites compared": 5,
  "last copies found": 1,
  "meetings of two clusters": 0.2,
  "writes beside a drill or a mistake": 0.2,
  "retired members": 0.3,
  "interrupted moves": 0.01,
  ...Object.fromEntries(SITE_EPISODES.map(({ name }) => [`whole after: ${name}`, 0.02])),
};

/** The same if all seeds have an archive. */
export const EXPECTED_WITH_ARCHIVE: Readonly<Record<string, number>> = {
  "restores compared": 10,
  "restores compared amid lies": 3,
  "restores refused amid lies": 1,
  "removals from the archive": 5,
  "archives that have shrunk to their retention": 1,
  "rivals reported": 0.2,
  ...Object.fromEntries(ARCHIVE_EPISODES.map(({ name }) => [`whole after: ${name}`, 0.1])),
};
