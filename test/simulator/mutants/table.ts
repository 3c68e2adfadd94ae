import { UsageError } from "../../support/harness.ts";
import { archiveMutants } from "./archive.ts";
import { healingMutants } from "./healing.ts";
import { joiningMutants } from "./joining.ts";
import { lastingMutants } from "./lasting.ts";
import { membershipMutants } from "./membership.ts";
import type { Mutant } from "./mutant.ts";
import { raftMutants } from "./raft.ts";
import { rareRequestMutants } from "./rare-requests.ts";
import { serverMutants } from "./server.ts";
import { sliceMutants } from "./slices.ts";
import { slowLeaderMutants } from "./slow-leader.ts";
import { snapshotMutants } from "./snapshots.ts";
import { stateMutants } from "./state.ts";
import { storageMutants } from "./storage.ts";
import { storeMutants } from "./store.ts";
import { timelineMutants } from "./timelines.ts";
import { watchMutants } from "./watch.ts";

export const mutants: readonly Mutant[] = [
  ...raftMutants,
  ...membershipMutants,
  ...storageMutants,
  ...storeMutants,
  ...snapshotMutants,
  ...healingMutants,
  ...timelineMutants,
  ...archiveMutants,
  ...joiningMutants,
  ...stateMutants,
  ...sliceMutants,
  ...serverMutants,
  ...rareRequestMutants,
  ...slowLeaderMutants,
  ...lastingMutants,
  ...watchMutants,
];

export function mutantNamed(name: string): Mutant {
  const found = mutants.find((mutant) => mutant.name === name);
  if (found !== undefined) return found;
  throw new UsageError(`there is no mutant ${name}; there are ${mutants.map((mutant) => mutant.name).join()}`);
}
