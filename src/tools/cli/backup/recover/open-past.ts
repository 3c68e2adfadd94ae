import { decode } from "../../../../../proto/codec.ts";
import { KeyValue } from "../../../../../proto/generated/mvccpb.ts";
import type { KeyVersion, Mvcc } from "../../../../../storage/mvcc/mvcc.ts";
import { restoreMvcc } from "../../../../../storage/mvcc-walk.ts";
import type { WireRange } from "../../../../client/key-range.ts";
import { createProgress } from "../../../../platform/logging/progress.ts";
import { parseAs } from "../../../../platform/schemas.ts";
import { endsBefore, readCatalogs } from "../../../../server/archive/catalog.ts";
import { byAnyRoute, replay } from "../../../../server/archive/replay.ts";
import { chooseTimeline } from "../../../../server/archive/which-timeline-to-restore.ts";
import { isArchiveUrl } from "../../../../server/config/archive.ts";
import { SUPERSEDED_ROW, supersededNoteSchema } from "../../../../server/datadir/timeline/split.ts";
import { replayedText } from "../../../../server/recovery/restore/restore-archive.ts";
import { configOf } from "../../data/member-config.ts";
import { openSnapshotFile } from "../../data/snapshot-file.ts";
import type { SubcommandDeps } from "../../deps.ts";
import { wholeNumber } from "../../flags.ts";
import type { OldSite, Past, PastRequest } from "../../key-space/past.ts";
import { type TemporaryStore, temporaryStore, withArchive } from "../archive-access.ts";
import { identityFlag } from "../archive-flags.ts";
import { pointInTimeOf, refusePointInTime } from "../point-in-time.ts";
import { fillFrom } from "../restore/restore.ts";

const SLICE_KEYS = 1_000;

export async function openPast(
  { source, flag }: PastRequest,
  deps: SubcommandDeps,
  signal: AbortSignal,
): Promise<Past> {
  const progress = createProgress(deps.err, deps.now);
  if (isArchiveUrl(source)) {
    const { pointInTime, timeline } = pointInTimeOf(flag, Date.now());
    return await withArchive(source, flag(identityFlag.name), signal, async (archive) => {
      const catalog = chooseTimeline(source, await readCatalogs(archive), pointInTime, timeline);
      const replayDeps = { ...deps, archive, progress, signal, config: configOf({}), wallClock: Date.now };
      return await byAnyRoute(catalog, pointInTime, replayDeps, (route) =>
        pastIn(deps, async (store) => {
          const replayed = await replay(route, pointInTime, store, replayDeps);
          const { mvcc } = replayed.machine;
          return {
            mvcc,
            revision: mvcc.currentRevision,
            description: replayedText(catalog, replayed),
            endsEarly: endsBefore(catalog, pointInTime),
          };
        }),
      );
    });
  }
  refusePointInTime(source, flag, ["to-time", "timeline"]);
  const wanted = flag("to-revision") === "" ? undefined : wholeNumber("to-revision", flag("to-revision"));
  const file = await openSnapshotFile(source, "if present", { disk: deps.readOnlyDisk, progress, signal });
  return await pastIn(deps, async ({ backend }) => {
    await file.read((database) => fillFrom(database, backend, { progress, signal }));
    const { mvcc } = await restoreMvcc(backend);
    const [oldest, revision] = [Math.max(1, mvcc.compactRevision), wanted ?? mvcc.currentRevision];
    if (revision < oldest || revision > mvcc.currentRevision)
      throw new Error(`${source} has only the revisions ${oldest} to ${mvcc.currentRevision}`);
    const note = backend.get("meta", SUPERSEDED_ROW);
    const oldSite = note && oldSiteOf(source, note, mvcc, revision);
    // A point in time that both sites share is an ordinary past of the cluster.
    const isShared = wanted !== undefined && wanted <= (oldSite?.split?.revision ?? 0);
    return { mvcc, revision, description: `revision ${revision}`, oldSite: isShared ? undefined : oldSite };
  }).finally(() => file.close());
}

function oldSiteOf(source: string, row: Uint8Array, mvcc: Mvcc, revision: number): OldSite {
  const note = parseAs(supersededNoteSchema, Buffer.from(row));
  if (note === undefined) throw new Error(`${source} has an invalid row ${SUPERSEDED_ROW}: save the snapshot again`);
  return {
    ...note,
    revision,
    lastChangeOf: (key) => mvcc.get(key, revision)?.mod.main ?? 0,
    pairAt(key, at) {
      if (at < mvcc.compactRevision) return "compacted";
      const version = mvcc.get(key, at);
      return version && decode(KeyValue, mvcc.value(version));
    },
  };
}

type Filled = Pick<Past, "revision" | "description" | "endsEarly" | "oldSite"> & { readonly mvcc: Mvcc };

async function pastIn(deps: SubcommandDeps, fill: (store: TemporaryStore) => Promise<Filled>): Promise<Past> {
  const store = await temporaryStore(deps);
  try {
    const { mvcc, ...past } = await fill(store);
    return { ...past, pairs: (range) => pairsOf(mvcc, past.revision, range), close: store.close };
  } catch (error) {
    await Promise.allSettled([store.close()]);
    throw error;
  }
}

function* pairsOf(mvcc: Mvcc, revision: number, { key, rangeEnd }: WireRange): Generator<KeyValue, void> {
  for (let from: string | undefined = key; from !== undefined; ) {
    const versions: KeyVersion[] = [];
    from = mvcc.visit(from, rangeEnd, revision, (version) => versions.push(version) > 0, SLICE_KEYS);
    for (const version of versions) yield decode(KeyValue, mvcc.value(version));
  }
}
