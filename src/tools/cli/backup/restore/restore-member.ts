/** The command line of `quorate restore` without a source. It has the settings of a member. */

import { readFileSync } from "node:fs";
import { createProgress } from "../../../../platform/logging/progress.ts";
import { createNodeEnv } from "../../../../platform/node-env.ts";
import { TlsFiles } from "../../../../platform/tls/tls-files.ts";
import { ThreadedArchive } from "../../../../server/archive/thread/threaded-archive.ts";
import { readIdentities } from "../../../../server/config/archive.ts";
import { configOf } from "../../../../server/config/command-line.ts";
import type { Config } from "../../../../server/config/config.ts";
import { createForOwner } from "../../../../server/datadir/files/run-by-root.ts";
import { peerAccess } from "../../../../server/peer-access.ts";
import { alone, finishRestore } from "../../../../server/recovery/restore/restore-in-place.ts";
import { restoreMember } from "../../../../server/recovery/restore/restore-member.ts";
import type { RunWithStores } from "../../command.ts";
import { refuseRunningMember } from "../../data/stopped-member.ts";
import { badArguments } from "../../failure.ts";
import { checkSyntax } from "../../repair/member-commands.ts";
import { askUnlessGiven, FINISHED, printResult } from "./make.ts";
import { NO_DATA_DIR, NO_SOURCE } from "./make-flags.ts";
import { refuseServingCluster } from "./peer-calls.ts";
import { rootHashOf } from "./restore-directory.ts";

export const restoreWithSettings: RunWithStores = async (invocation) => {
  const { args, flags, deps } = invocation;
  checkSyntax(invocation);
  const config = configOf(args, readFileSync);
  if (config === undefined) return Number(process.exitCode ?? 0);
  const { disk, readOnlyDisk: sourceDisk, openBackend } = deps;
  // A script whose variable for the source is empty must not restore anything else.
  if (!hasOtherSources(config) && (await disk.list(config.dataDir)).length === 0)
    throw args.some((word) => /^--?(data-dir|config-file)/.test(word))
      ? badArguments(NO_SOURCE)
      : new Error(NO_DATA_DIR);
  if (config.isDrill) throw new Error(`${config.dataDir} has the data of a drill: restore a copy into a new directory`);
  const refuseRunning = () => refuseRunningMember(config, sourceDisk);
  await refuseRunning();
  const [env, progress, signal] = [createNodeEnv(), createProgress(deps.err, deps.now), deps.interruption()];
  if (await finishRestore(config, disk, () => refuseServingCluster(config, { sourceDisk, progress, signal }))) {
    deps.out(FINISHED);
    return 0;
  }

  const rootHash = rootHashOf(flags, alone(config));
  const { askPeer, closeConnections } = peerAccess(config, env, new TlsFiles(config.peerTls, progress.log));
  const skipsArchived = flags.bool("skip-archived-writes");
  const archive = archiveOf(config, skipsArchived);
  try {
    const restored = await restoreMember(config, {
      ...{ env, disk, sourceDisk, openBackend, progress, signal, askPeer, archive, rootHash, refuseRunning },
      skipsArchived,
      isLossConfirmed: flags.bool("confirm-lost"),
      askOnce: askUnlessGiven(flags, deps, signal),
      forOwner: (staged, create) => createForOwner(staged, progress.say, create),
    });
    printResult(restored, config, deps);
    deps.err("Start this member as usual. `quorate doctor` then names the members that need `quorate heal`.\n");
    return 0;
  } finally {
    archive?.close();
    closeConnections();
  }
};

const hasOtherSources = ({ archive, join }: Config): boolean => archive !== undefined || join !== undefined;

function archiveOf({ archive }: Config, skipsArchived: boolean): ThreadedArchive | undefined {
  if (archive === undefined) return undefined;
  const identities = readIdentities("archive-identity-file", skipsArchived ? undefined : archive.identityFile);
  return new ThreadedArchive({ place: archive.place, recipients: [], identities });
}
