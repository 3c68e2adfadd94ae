/** The mistakes that `npm run chaos -- --plant NAME` builds into the members. The checkers must find each of them. */
import type { Mutant } from "../simulator/mutants/mutant.ts";
import { mutantNamed } from "../simulator/mutants/table.ts";

export type Mistake = Pick<Mutant, "name" | "file" | "from" | "to" | "why">;

const ofSimulator = (name: string, mutant: string): Mistake => ({ ...mutantNamed(mutant), name });

export const mistakes: readonly Mistake[] = [
  ofSimulator("acknowledge-before-sync", "acknowledged-before-disk"),
  ofSimulator("read-on-deposed-leader", "read-index-without-quorum"),
  ofSimulator("forget-the-vote", "vote-not-replayed"),
  ofSimulator("lose-event-on-resume", "catch-up-skips-a-revision"),
  ofSimulator("apply-twice", "index-staged-before-its-effect"),
  {
    name: "expire-without-confirmation",
    file: "src/server/member/leases/lease-keeper.ts",
    from: `      confirmLeadership: () => replicator.confirmLeadership(),
      revoke: (ID, term) => replicator.propose({ leaseRevoke: { ID } }, leaseGuard(replicator, term, [ID])),`,
    to: `      confirmLeadership: () => Promise.resolve(),
      revoke: (ID) => replicator.propose({ leaseRevoke: { ID } }),`,
    why: "A leader that was paused ends leases to which its successor has given their full time again.",
  },
];
