import { dirname } from "node:path";
import type { Backend } from "../../../../storage/backend.ts";
import { BoltError } from "../../../../storage/bbolt/format.ts";
import { closing } from "../../../../storage/disk/files.ts";
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import { lookAtWal, type ReadOnlyWal, readWal } from "../../../../storage/wal/wal-look.ts";
import type { Config } from "../../../server/config/config.ts";
import { newestSnapshot } from "../../../server/datadir/etcd/etcd-snap-files.ts";
import { CLIENTS_WITHOUT_LOGIN } from "../../../server/datadir/etcd/member-list-login.ts";
import { v2KeysAfter, v2KeysText } from "../../../server/datadir/etcd/v2-keys.ts";
import { applyWhole } from "../../../server/datadir/start/apply-whole.ts";
import { restoreMachine } from "../../../server/datadir/start/restored-machine.ts";
import { type Made, makeMember, RestoreError } from "../../../server/recovery/restore/new-member.ts";
import type { SourceDeps } from "../../../server/recovery/restore/restore-directory.ts";
import { isKeyValueEntry } from "../../../server/state/entry.ts";
import { storedPoint } from "../../../server/state/open-machine.ts";
import { UnknownCommandError } from "../../../server/state/unknown-command.ts";
import { bumpOfSnapshot } from "../backup/restore/bump-revision.ts";
import { type Arguments, makerCommand } from "../backup/restore/make.ts";
import { fillFrom, warnIfRemoved } from "../backup/restore/restore.ts";
import { type EtcdDirectory, findEtcd, fingerprintOf, refuseRunning } from "./etcd-directory.ts";

export const importEtcd = makerCommand(
  "import requires exactly one argument, the data directory of an etcd",
  importDirectory,
  true,
);

const START_IT_ONCE =
  "start that etcd again, put a key, and stop it with SIGTERM, so that its db is complete, or use etcdctl snapshot save and quorate " +
  "restore";

async function importDirectory(args: Arguments, deps: SourceDeps): Promise<Made> {
  const { source, config, flags } = args;
  const bump = bumpOfSnapshot(args, deps);
  const { sourceDisk } = deps;
  const etcd = await findEtcd(sourceDisk, source, flags.text("etcd-wal-dir") || undefined);
  await refuseRunning(etcd);
  const before = await fingerprintOf(etcd);
  const refuseChanged = async (): Promise<void> => {
    await refuseRunning(etcd);
    if ((await fingerprintOf(etcd)) === before) return;
    throw new RestoreError(`an etcd runs on ${source} (its files changed while they were read): stop it first`);
  };
  const made = await makeMember(config, deps, bump, async (backend) => {
    try {
      const file = await sourceDisk.open(etcd.database);
      if (file === undefined) throw new RestoreError(`open ${etcd.database}: no such file or directory`);
      await fillFrom(file, backend, deps).finally(() => file.close());
      const log = await readLogAfter(await lastApplied(backend, etcd, deps), etcd, config, deps);
      await closing(log, () => applyLog(log, etcd, backend, config, deps));
      await warnIfRemoved(backend, etcd.walDir, deps);
      await warnOfV2Keys(etcd, deps);
    } catch (error) {
      // An etcd that was started meanwhile can make the file look damaged.
      if (error instanceof BoltError) await refuseChanged();
      throw error;
    }
    await refuseChanged();
  });
  if (made.isAuthEnabled) deps.progress.say(`warning: this will stop working: ${CLIENTS_WITHOUT_LOGIN}`);
  return made;
}

/** The database of etcd 3.4 has only the index of its last entry, so the term is taken from the log. */
async function lastApplied(backend: Backend, { walDir }: EtcdDirectory, { sourceDisk }: SourceDeps): Promise<LogPoint> {
  const { index, term } = storedPoint(backend);
  if (term !== 0) return { index, term };
  const log = await lookAtWal(sourceDisk, walDir, Number.POSITIVE_INFINITY);
  return { index, term: log?.content?.index.termAt(index) ?? 0 };
}

async function warnOfV2Keys({ walDir, database }: EtcdDirectory, { sourceDisk, progress }: SourceDeps): Promise<void> {
  const snapshot = await newestSnapshot(sourceDisk, walDir, dirname(database));
  const log = await lookAtWal(sourceDisk, walDir, snapshot?.index ?? 0, { isKept: (entry) => !isKeyValueEntry(entry) });
  const keys = v2KeysAfter(snapshot?.data, log?.content?.entries ?? [], Number.POSITIVE_INFINITY);
  if (keys.length > 0) progress.say(`warning: the keys of the v2 API are not imported: ${v2KeysText(keys)}`);
}

/**
 * Applies the entries that the log has after the state of the database. This includes entries after the last stored
 * commit index. etcd acknowledges a write before it stores the commit index, so these entries may have been
 * acknowledged. A new leader commits its whole log, too.
 */
async function applyLog(
  log: ReadOnlyWal,
  etcd: EtcdDirectory,
  backend: Backend,
  config: Config,
  deps: SourceDeps,
): Promise<void> {
  const { progress, signal } = deps;
  const at = log.before;
  if (etcd.hasState) {
    progress.say(`Quorate has started on ${etcd.path}; what clients changed since then is imported as well`);
  }
  if (log.entries.length === 0) return;
  const machine = await restoreMachine(backend, config, progress.log);
  for (const entry of log.entries) {
    signal.throwIfAborted();
    try {
      await applyWhole({ machine, backend }, entry, config.limits);
    } catch (error) {
      if (!(error instanceof UnknownCommandError)) throw error;
      throw new RestoreError(
        "the log has entries that are missing in the db, and this version of Quorate cannot apply entry " +
          `${entry.index} (it holds ${error.what}): ${adviceWithoutLog(etcd)}`,
      );
    }
  }
  const unknown = at.index + log.entries.length - Math.max(at.index, log.hardState.commit);
  progress.say(
    `the database was at entry ${at.index}; ${log.entries.length} more entries came from the log` +
      (unknown === 0 ? "" : `, ${unknown} of them after its last commit index`),
  );
}

/** Throws RestoreError if the log does not continue from the database. */
async function readLogAfter(
  at: LogPoint,
  etcd: EtcdDirectory,
  config: Config,
  { sourceDisk, progress }: SourceDeps,
): Promise<ReadOnlyWal> {
  const log = await readWal(sourceDisk, etcd.walDir, at, {
    segmentBytes: config.walSegmentBytes,
    onProgress: (done, total) => progress.at("reading the log", done, total),
  });
  if (log === undefined) throw new RestoreError(`there is no log of an etcd in ${etcd.walDir}: see --etcd-wal-dir`);
  if (log.start.index <= at.index) return log;
  await log.close();
  throw new RestoreError(
    `the log in ${etcd.walDir} begins with a snapshot at entry ${log.start.index}, but ${etcd.database} is at entry ` +
      `${at.index}: ${adviceWithoutLog(etcd)}`,
  );
}

/** Explains how to import data whose log cannot be used. */
function adviceWithoutLog({ database, hasState }: EtcdDirectory): string {
  if (!hasState) return START_IT_ONCE;
  return (
    "etcd may refuse this directory, because Quorate has started on it. Import the database without the log: quorate " +
    `restore ${database} --skip-hash-check --data-dir NEW-DIR`
  );
}
