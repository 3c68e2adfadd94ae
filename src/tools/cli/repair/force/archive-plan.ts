/** What `quorate force-new-cluster` learns from the archive: which later writes it has, and whether the cluster still uploads. */
import { messageOf } from "../../../../../storage/is-error.ts";
import type { Env } from "../../../../platform/env.ts";
import { type Archive, WrongKeyError } from "../../../../server/archive/archive.ts";
import { choicesText, pointText } from "../../../../server/archive/catalog.ts";
import { quietMsOf, readHeartbeat } from "../../../../server/archive/heartbeat.ts";
import { laterEntries, unlessSilent } from "../../../../server/archive/later-entries.ts";
import { endOfTimeline, isLost } from "../../../../server/archive/lineage.ts";
import { timelineIdOf } from "../../../../server/archive/objects.ts";
import { type Overview, openTimelines, readOverview, type Tip } from "../../../../server/archive/overview.ts";
import type { TimelinePoint } from "../../../../server/datadir/timeline/descent.ts";
import type { Running } from "../../../../server/lifecycle/joining/presences.ts";
import { laterBranches } from "../../../../server/recovery/force/archived-writes.ts";
import type { Source } from "../../../../server/recovery/source.ts";
import { sourcesInArchive } from "../../../../server/recovery/survey.ts";
import { sleep } from "../../../../server/replication/timers.ts";

const USUAL_ELECTION_MS = 1_000;
/** Without a heartbeat, a long --archive-interval must not delay the recovery from a real disaster. */
const LONGEST_WATCH_MS = 30_000;
const PROGRESS_MS = 5_000;
const CANNOT_LOOK = "unknown. This command cannot look for them, because";

export interface ArchiveAccess {
  readonly env: Env;
  readonly archive?: Archive | undefined;
  readonly archiveIntervalMs?: number | undefined;
  /** The operator gives up the writes that only the archive has. */
  readonly skipsArchived?: boolean;
  readonly say: (line: string) => void;
}

interface Writes {
  /** For the operator. */
  readonly writes: string;
  /** The chosen member must complete its log up to here. */
  readonly end?: TimelinePoint;
  /** The archive has later writes that the new cluster would lack, or may have them. */
  readonly isLoss?: boolean;
}

export interface ArchivePlan extends Writes {
  /** Undefined without a readable archive. */
  readonly overview?: Overview;
  /** For the operator. */
  readonly life: string;
  readonly isAlive?: boolean;
  /** The timelines that no other has replaced. */
  readonly sources?: readonly Source[];
}

/** Without `watches`, it does not wait for signs of life. */
export async function planArchive(access: ArchiveAccess, chosen: Running, watches: boolean): Promise<ArchivePlan> {
  const { env, archive } = access;
  if (archive === undefined)
    return { writes: "none", life: `${CANNOT_LOOK} only an archive shows a site that is partitioned` };
  try {
    const first = await unlessSilent(env, readOverview(archive));
    const { overview, ...signs } = watches
      ? await watch(access, archive, first, chosen)
      : { overview: first, life: "not looked for" };
    const sources = [...sourcesInArchive(archive.url, overview).keys()];
    return { overview, sources, ...signs, ...(await laterWrites(access, archive, overview, chosen)) };
  } catch (error) {
    const writes = `the archive cannot be read (${messageOf(error)}), and may have later writes than any remaining member`;
    return { writes, isLoss: true, life: `${CANNOT_LOOK} the archive cannot be read` };
  }
}

/** Only a change between two looks shows life. The time of an upload depends on two clocks, and is also recent after a real loss. */
async function watch(
  { env, archiveIntervalMs = 0, say }: ArchiveAccess,
  archive: Archive,
  first: Overview,
  chosen: Running,
) {
  // With --archive-read-only, the heartbeat is that of another cluster.
  if (withDescendants(first, chosen).length === 0)
    return { overview: first, life: `${CANNOT_LOOK} the archive has nothing of this cluster` };
  const heartbeat = await unlessSilent(env, readHeartbeat(archive));
  const quietMs = heartbeat?.quietMs ?? Math.min(quietMsOf(archiveIntervalMs, USUAL_ELECTION_MS), LONGEST_WATCH_MS);
  const duration = `${Math.ceil(quietMs / 1_000)} s`;
  say(`Watching ${archive.url} for ${duration}, to see whether the cluster still writes to it.`);
  await sleep(env, quietMs);
  const overview = await unlessSilent(env, readOverview(archive));
  const hasGrown = withDescendants(overview, chosen).some(
    ({ history, last }) => last.index > (first.tips.find((tip) => tip.history === history)?.last.index ?? 0),
  );
  if (hasGrown || (await unlessSilent(env, readHeartbeat(archive)))?.text !== heartbeat?.text)
    return { overview, isAlive: true, life: `the cluster has written to the archive within the last ${duration}` };
  const doubt = heartbeat === undefined ? ", but this cluster shows none while it is idle" : "";
  return { overview, life: `none in the archive for ${duration}${doubt}` };
}

/** The timeline of the member, its branches, and the timelines to which other recoveries have led from there. */
function withDescendants({ tips, records }: Overview, { view }: Running): Tip[] {
  const ids = new Set([view.historyId]);
  for (const record of records) {
    if (record?.parent && ids.has(timelineIdOf(record.parent.history))) ids.add(timelineIdOf(record.history));
  }
  return tips.filter(({ history }) => ids.has(timelineIdOf(history)));
}

async function laterWrites(
  access: ArchiveAccess,
  archive: Archive,
  overview: Overview,
  chosen: Running,
): Promise<Writes> {
  const { name, view } = chosen;
  const loss = (writes: string): Writes => ({ writes, isLoss: true });
  if (overview.tips.every(isLost))
    return loss(`the archive ${archive.url} is empty or not mounted, so later writes may be missing`);
  const related = withDescendants(overview, chosen);
  const open = openTimelines(overview.tips, overview.records).filter((tip) => related.includes(tip));
  if (open.length > 0 && !open.some(({ history }) => timelineIdOf(history) === view.historyId))
    return loss(`the archive shows that the cluster has already continued as ${choicesText(open)}`);
  const index = view.commitIndex ?? view.lastIndex;
  const later = laterBranches(overview, view.historyId, index);
  const [tip] = later;
  if (tip === undefined) return { writes: "it has no later writes of this cluster" };
  if (later.length > 1)
    return loss(
      `the archive has several later branches, ${choicesText(later)}: choose one with \`quorate archive choose\``,
    );

  const found = `the archive has ${tip.last.index - index} later entries than any remaining member, up to ${pointText(tip.last)}`;
  if (access.skipsArchived) return loss(found);
  const end = endOfTimeline(tip);
  try {
    await readThrough(access, archive, index, end);
    return { writes: `${found}. ${name} applies them first`, end };
  } catch (error) {
    const advice = error instanceof WrongKeyError ? `. Both ${name} and this command need --archive-identity-file` : "";
    return loss(`${found}, but they cannot be read (${messageOf(error)})${advice}`);
  }
}

async function readThrough(
  { env, say }: ArchiveAccess,
  archive: Archive,
  index: number,
  end: TimelinePoint,
): Promise<void> {
  let saidAt = env.now();
  for await (const [entry] of laterEntries(env, archive, { index }, end)) {
    if (entry === undefined || env.now() - saidAt < PROGRESS_MS) continue;
    saidAt = env.now();
    say(`Checking the archive: entry ${entry.index} of ${end.index}.`);
  }
}
