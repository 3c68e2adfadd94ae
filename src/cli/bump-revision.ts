/** Turns --bump-revision into the raise of a new cluster's revision. */
import type { Bump } from "../datadir/recovery/new-member.ts";
import { advisedBump, raisedForRestore } from "../datadir/recovery/raised-revision.ts";
import { UsageError } from "./command-line.ts";
import type { Arguments, SourceDeps } from "./make.ts";

/** For a snapshot or etcd's data, which keep their revision by default. Throws UsageError. */
export function bumpOfSnapshot({ config, bumpRevision }: Arguments, { progress }: SourceDeps): Bump {
  if (bumpRevision !== "auto") return bumpRevision;
  const names = config.initialCluster.map(({ name }) => name).sort();
  // The number depends on the clock, and members with different revisions do not form a cluster.
  if (config.name !== names[0]) {
    throw new UsageError(
      `all members need the same number: use --bump-revision=auto only for ${names[0]}, which prints the flags for the others`,
    );
  }
  return (latest) => {
    const amount = advisedBump(latest, Date.now());
    if (names.length > 1) progress.say(`for the other members, use --bump-revision=${amount} --mark-compacted`);
    return amount;
  };
}

/**
 * For a member's data directory. Clients may have seen the revisions of entries that the restored state lacks. `shown` returns the
 * highest revision in the source.
 */
export function bumpOfDirectory(args: Arguments, shown = () => 0): Bump {
  const amount = givenAmount(args);
  if (amount === 0) return 0;
  return (latest) => {
    const known = Math.max(latest, shown());
    if (amount !== undefined) return known - latest + amount;
    return raisedForRestore(known, args.config.initialCluster.length, Date.now()) - latest;
  };
}

export function givenAmount({ bumpRevision, given }: Arguments): number | undefined {
  return given.has("bump-revision") && bumpRevision !== "auto" ? bumpRevision : undefined;
}
