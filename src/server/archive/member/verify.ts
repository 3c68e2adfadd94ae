/** One verification of the archive, within a running member. */

import { closing } from "../../../../storage/disk/files.ts";
import { codeOf, messageOf } from "../../../../storage/is-error.ts";
import { onAbort } from "../../../platform/abortable.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import type { Config } from "../../config/config.ts";
import { memberDirOf } from "../../datadir/files/state-files.ts";
import { Scope } from "../../replication/scope.ts";
import { type Archive, BadObjectError, ENCRYPTED, WrongKeyError } from "../archive.ts";
import { holeText, NEWEST, NoPointInTimeError, type Route, readCatalog } from "../catalog.ts";
import {
  type ArchiveObject,
  type Base,
  basesOf,
  continues,
  firstOfSpan,
  type LogObject,
  logsOf,
  type Point,
  sealsOf,
} from "../objects.ts";
import { OtherEffectError, replay } from "../replay.ts";
import type { Context, ReplayBudget } from "./context.ts";
import type { Outcome, Task } from "./report.ts";

/** A replay takes at most this share of the member's thread. */
const WORK_MS = 4;
const PAUSE_MS = 16;
const BUDGET_CHECK_MS = 250;
/** The downloaded base, its store, and the rewrite of that. */
const COPIES = 4;
/** A replay leaves the member room for a rewrite of its own store, and this much for its log. */
const SPARE_BYTES = 256 << 20;

const NO_KEPT_BASE = "the base or its seal is missing";

class OverBudgetError extends Error {}
/** Its cause is a fault of the archive that checksums do not show. */
class ReplayError extends Error {}

const causeOf = (error: unknown): unknown => (error instanceof ReplayError ? error.cause : error);

export const replayDirOf = (config: Config): string => `${memberDirOf(config)}/archive-replay`;

/** Judges the newest state, and the base before which the leader wants to prune. Never rejects. */
export async function verify(context: Context, task: Task): Promise<Outcome> {
  const outcome = await verifyNewest(context, task);
  if (task.kept === undefined || outcome.neededBase === undefined) return outcome;
  // The base that repairs the archive may fit only after pruning. Until then, the kept base may be the only usable one.
  try {
    const isKeptReplayed = await restoreKept(context, task.through.history, task.kept);
    return { ...outcome, isKeptIntact: true, isKeptReplayed };
  } catch (error) {
    const hasReplayFailed = outcome.hasReplayFailed || error instanceof ReplayError;
    return { ...outcome, keptFailure: failureText(error), hasReplayFailed };
  }
}

const failureText = (error: unknown): string => messageOf(error).slice(0, 800);

/** Rejects unless the base restores everything after it that an earlier base could restore. Returns false if only its checksum was compared. */
async function restoreKept(context: Context, timeline: string, path: string): Promise<boolean> {
  const { archive } = context;
  const [base, next] = (await basesOf(archive, timeline)).filter((each) => each.path >= path);
  if (base?.path !== path || !(await compareChecksum(archive, timeline, base))) throw new Error(NO_KEPT_BASE);
  const logs: LogObject[] = [];
  for await (const log of logsOf(archive, timeline, base.index)) {
    if (next !== undefined && log.first > next.index) break;
    if (continues(log, (logs.at(-1) ?? base).index)) logs.push(log);
  }
  try {
    return await tryReplay(context, timeline, { base, logs });
  } catch (error) {
    const cause = causeOf(error);
    // A replay from an earlier base would end at the same object.
    const isDamagedLog = cause instanceof BadObjectError && cause.path !== path;
    if (!isDamagedLog) throw error;
    return true;
  }
}

/** Proves that the newest state can be restored, and reads the kept base and each object that is new since the last time. */
async function verifyNewest(context: Context, { after, through, kept }: Task): Promise<Outcome> {
  const { archive } = context;
  const { history } = through;
  try {
    const catalog = await readCatalog(archive, history, true);
    if (catalog === undefined || catalog.last.index < through.index)
      throw new Error(`the archive ends before entry ${through.index}`);
    const route = catalog.routeTo(NEWEST);
    const bases = await basesOf(archive, history);
    const [keptBase, first = route.base] = [bases.find(({ path }) => path === kept), firstOfSpan(bases)];
    const oldest = keptBase !== undefined && keptBase.path > first.path ? keptBase : first;
    if (oldest.path !== route.base.path) await checkPast(archive, history, oldest, route.base);
    for await (const sealed of sealsOf(archive, history, Math.max(after, oldest.index))) {
      if (sealed.index > route.base.index) break;
      if (sealed.path !== route.base.path) await compareChecksum(archive, history, sealed);
    }
    const isReplayed = await tryReplay(context, history, route);
    for (const object of isReplayed ? [] : [route.base, ...route.logs]) {
      const isSealed = await compareChecksum(archive, history, object);
      // The seal of a later log object may still be on its way.
      if (!isSealed && (object === route.base || object.index <= through.index))
        return { isReplayed, neededBase: "plain" };
    }
    const isKeptRead = kept === undefined || kept === oldest.path;
    return { isReplayed, keptFailure: isKeptRead ? undefined : await damageOf(archive, history, keptBase) };
  } catch (error) {
    const neededBase = baseNeededAfter(causeOf(error));
    return {
      isReplayed: false,
      failure: failureText(error),
      neededBase,
      hasReplayFailed: error instanceof ReplayError,
    };
  }
}

/** Returns undefined if the error says nothing about the objects, like a timeout. */
function baseNeededAfter(error: unknown): Outcome["neededBase"] {
  if ([BadObjectError, NoPointInTimeError, OtherEffectError].some((kind) => error instanceof kind))
    return "after damage";
  return error instanceof WrongKeyError ? "plain" : undefined;
}

/** Whether a verifier that only compares checksums may miss the fault at which a replay has failed. */
async function escapesChecksums(archive: Archive, timeline: string, route: Route, error: unknown): Promise<boolean> {
  const object = [route.base, ...route.logs].find(({ path }) => error instanceof BadObjectError && error.path === path);
  if (object === undefined) return baseNeededAfter(error) !== undefined;
  try {
    await compareChecksum(archive, timeline, object);
    return true;
  } catch (checksumError) {
    return !(checksumError instanceof BadObjectError);
  }
}

/** Checks that no log is missing between two bases, and reads the oldest objects, which a rule of the bucket reaches first. */
async function checkPast(archive: Archive, timeline: string, oldest: Base, newest: Base): Promise<void> {
  await compareChecksum(archive, timeline, oldest);
  let end: Point = oldest;
  for await (const log of logsOf(archive, timeline, oldest.index)) {
    if (end.index >= newest.index) break;
    if (!continues(log, end.index)) continue;
    if (end === oldest) await compareChecksum(archive, timeline, log);
    end = log;
  }
  if (end.index < newest.index) throw new NoPointInTimeError(holeText(end, undefined));
}

/** Returns false if the object has no seal. */
async function compareChecksum(
  archive: Archive,
  timeline: string,
  { path, index, seal }: ArchiveObject,
): Promise<boolean> {
  const checksum = await archive.checksum(path);
  if (checksum === seal?.checksum) return true;
  let isSealed = seal !== undefined;
  // An upload that is repeated has other bytes, and its own seal.
  for await (const other of sealsOf(archive, timeline, index - 1)) {
    if (other.index > index) break;
    if (other.path === path && other.seal.checksum === checksum) return true;
    isSealed ||= other.path === path;
  }
  if (isSealed) throw new BadObjectError(path, "is damaged: it has a wrong checksum");
  return false;
}

async function damageOf(archive: Archive, timeline: string, base: Base | undefined): Promise<string | undefined> {
  try {
    return base && (await compareChecksum(archive, timeline, base)) ? undefined : NO_KEPT_BASE;
  } catch (error) {
    if (error instanceof BadObjectError) return error.message;
    throw error;
  }
}

/** Returns false if this member lacks the key, the memory or the disk space. */
async function tryReplay(context: Context, timeline: string, route: Route): Promise<boolean> {
  const { archive, settings, replayBudget, disk, replicator } = context;
  const isEncrypted = [route.base, ...route.logs].some(({ path }) => path.endsWith(ENCRYPTED));
  const hasKeys = settings.identityFile !== undefined && archive.keyProblem === undefined;
  if (replayBudget === undefined || (isEncrypted && !hasKeys)) return false;
  try {
    await replayWithin(replayBudget, context, route);
    return true;
  } catch (error) {
    if (await escapesChecksums(archive, timeline, route, error))
      throw new ReplayError(messageOf(error), { cause: error });
    if (!(error instanceof OverBudgetError || ["ENOSPC", "EDQUOT"].includes(codeOf(error) ?? ""))) throw error;
    replicator.log.info({ reason: messageOf(error) }, "no room to replay the archive; comparing its checksums");
    return false;
  } finally {
    await disk.removeTree(replayDirOf(replicator.config));
  }
}

async function replayWithin(budget: ReplayBudget, context: Context, route: Route): Promise<void> {
  const { archive, disk, replicator, freeHeapBytes } = context;
  const { env, config, machine, backend: own } = replicator;
  const [directory, scope, ending] = [replayDirOf(config), new Scope(env), new AbortController()];
  const { signal } = ending;
  const checkHeap = (bytes: number): void => {
    signal.throwIfAborted();
    if (bytes > freeHeapBytes() || !budget.hasMemory()) throw new OverBudgetError("too little memory");
  };
  const checkDisk = async (copies: number): Promise<void> => {
    const needed = (copies + 1) * own.inUseBytes + SPARE_BYTES;
    if ((await budget.freeBytes(memberDirOf(config))) < needed) throw new OverBudgetError("too little disk space");
  };
  // The archived state may be much larger than the member's own, and that may grow meanwhile.
  const watch = async (): Promise<void> => {
    for (; !scope.hasEnded; await scope.sleep(BUDGET_CHECK_MS)) await checkDisk(0).then(() => checkHeap(0));
  };
  let pauseAt = 0;
  const resume = (): void => {
    signal.throwIfAborted();
    pauseAt = env.now() + WORK_MS;
  };
  const pause = () =>
    env.now() < pauseAt ? undefined : scope.sleep(PAUSE_MS).then(env.scheduler.lanes.walks.next).then(resume);
  checkHeap(machine.mvcc.heapBytes + machine.leases.heapBytes + machine.auth.heapBytes);
  await checkDisk(COPIES);
  await disk.removeTree(directory);
  await disk.makeDirectory(directory);
  const removeListener = onAbort(context.signal, () => ending.abort(context.signal.reason));
  watch().catch((error: unknown) => ending.abort(error));
  try {
    const progress = createProgress(
      (line) => replicator.log.debug({ progress: line.trim() }, "replaying the archive"),
      env.now,
    );
    const deps = { archive, disk, config, progress, signal, wallClock: env.wallClock, trial: { pause, checkHeap } };
    await closing(await budget.openBackend(`${directory}/state`), (backend) =>
      replay(route, NEWEST, { backend, part: `${directory}/base` }, deps),
    );
  } finally {
    scope.end();
    removeListener();
  }
}
