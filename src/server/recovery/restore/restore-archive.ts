import { counted } from "../../../platform/text.ts";
import { type Catalog, endsBefore, type PointInTime, pointText, readCatalogs } from "../../archive/catalog.ts";
import { endOfTimeline, highestRevision, isLost, readRegister } from "../../archive/lineage.ts";
import { byAnyRoute, type ReplayDeps, type Replayed, replay } from "../../archive/replay.ts";
import { chooseTimeline } from "../../archive/which-timeline-to-restore.ts";
import { memberDirOf, stateFiles } from "../../datadir/files/state-files.ts";
import { descentText } from "../../datadir/timeline/descent.ts";
import { LEAST_RAISE, raisedForRestore } from "../../datadir/timeline/raised-revision.ts";
import { type Made, type MakeDeps, makeMember } from "./new-member.ts";

export interface RestoreRequest {
  readonly pointInTime: PointInTime;
  readonly history?: string | undefined;
  /** Default: far above every revision in the archive. */
  readonly bumpRevision?: number | undefined;
  /** A revision that another source has shown. The default is also far above it. */
  readonly knownRevision?: number;
}

/** Creates the data directory of a member of a new cluster, which must be unused. Rejects with NoPointInTimeError. */
export async function restoreArchive(request: RestoreRequest, deps: ReplayDeps & MakeDeps): Promise<Made> {
  const { archive, config, progress } = deps;
  const { pointInTime, bumpRevision } = request;
  const register = await readRegister(archive);
  const catalogs = await readCatalogs(archive, register);
  const catalog = chooseTimeline(archive.url, catalogs, pointInTime, request.history);
  // A timeline whose objects are lost has continued after its records. If an earlier release wrote them, they lack its raise too.
  const known = highestRevision(catalogs, register.records) + 2 * LEAST_RAISE * catalogs.filter(isLost).length;
  const bumped = raisedForRestore(
    Math.max(known, request.knownRevision ?? 0),
    config.initialCluster.length,
    deps.wallClock(),
  );
  if (endsBefore(catalog, pointInTime)) {
    progress.say(
      `warning: the archive ends before that time, with ${pointText(catalog.last)}; any later writes are missing`,
    );
  }
  const { part } = stateFiles(memberDirOf(config));
  return await byAnyRoute(catalog, pointInTime, deps, (route) =>
    makeMember(config, deps, bumpRevision ?? ((latest) => bumped - latest), async (backend) => {
      const replayed = await replay(route, pointInTime, { backend, part }, deps);
      const { appliedIndex: index, auth } = replayed.machine;
      progress.say(replayedText(catalog, replayed));
      if (index < catalog.last.index && !auth.isEnabled) {
        progress.say("authentication was not enabled at that moment: if it was later, enable it again");
      }
      const replaces = catalogs.filter(({ lineage }) => lineage.replacedBy === undefined).map(endOfTimeline);
      return descentText({ parent: { history: catalog.history, index }, replaces });
    }),
  );
}

export function replayedText({ history, last }: Catalog, replayed: Replayed): string {
  const { machine, time, entries, checkedEntries } = replayed;
  const isNewest = machine.appliedIndex === last.index;
  return (
    `timeline ${history}, ${pointText({ revision: machine.mvcc.currentRevision, time })}` +
    `${isNewest ? ", its newest state" : ""}: a base and ${counted(entries, "entry", "entries")}, ${checkedEntries} of them compared with the cluster's hashes`
  );
}
