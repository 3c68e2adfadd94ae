/** Turns --bump-revision into the raise of a new cluster's revision. */

import { raisedByClock, raisedForRestore } from "../../../../server/datadir/timeline/raised-revision.ts";
import type { Bump } from "../../../../server/recovery/restore/new-member.ts";
import type { SourceDeps } from "../../../../server/recovery/restore/restore-directory.ts";
import type { Arguments } from "./make.ts";

/** For a snapshot or etcd's data. Without a flag, only etcdutl, a drill and an import keep the revision. */
export function bumpOfSnapshot({ config, bumpRevision, knownRevision = 0 }: Arguments, { progress }: SourceDeps): Bump {
  if (bumpRevision !== "auto") return bumpRevision;
  // The members may list each other in different orders, and --join has no names.
  const [first, ...others] = config.initialCluster.toSorted((a, b) =>
    String(a.urls).localeCompare(String(b.urls), "en", { numeric: true }),
  );
  // The number depends on the clock, and members with different revisions do not form a cluster.
  if (config.name !== first?.name) {
    throw new Error(
      `all members need the same number: use --bump-revision=auto only for ${first?.name}, which prints the flags for the others`,
    );
  }
  return (latest) => {
    const amount = raisedByClock(Math.max(latest, knownRevision), Date.now()) - latest;
    if (others.length > 0) progress.say(`for the other members, use --bump-revision=${amount} --mark-compacted`);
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
    return (
      raisedForRestore(Math.max(known, args.knownRevision ?? 0), args.config.initialCluster.length, Date.now()) - latest
    );
  };
}

/** For the sources that raise the revision by default. Returns undefined for that default. */
export function givenAmount({ config, bumpRevision, flags }: Arguments): number | undefined {
  if (bumpRevision !== "auto") return flags.isGiven("bump-revision") ? bumpRevision : undefined;
  if (config.initialCluster.length === 1) return undefined;
  throw new Error(
    "with this source, --bump-revision=auto needs a single member: restore one and add the others, or leave the flag out",
  );
}
