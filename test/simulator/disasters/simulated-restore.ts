/** `quorate restore` in the simulator. The product decides everything but the meaning of the command line. */
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { createProgress } from "../../../src/platform/logging/progress.ts";
import type { AskOnce } from "../../../src/platform/loss.ts";
import { NEWEST } from "../../../src/server/archive/catalog.ts";
import type { Config } from "../../../src/server/config/config.ts";
import { FILE_HASH_BYTES } from "../../../src/server/datadir/files/store-file.ts";
import { raisedByClock } from "../../../src/server/datadir/timeline/raised-revision.ts";
import type { Host } from "../../../src/server/lifecycle/host.ts";
import { makeMember } from "../../../src/server/recovery/restore/new-member.ts";
import { restoreArchive } from "../../../src/server/recovery/restore/restore-archive.ts";
import { finishRestore } from "../../../src/server/recovery/restore/restore-in-place.ts";
import { restoreMember } from "../../../src/server/recovery/restore/restore-member.ts";
import { restoreSource, type SourceRequest } from "../../../src/server/recovery/restore/restore-source.ts";
import { fillFrom } from "../../../src/tools/cli/backup/restore/restore.ts";
import type { Command } from "./machines.ts";

interface Request {
  readonly source: Command["source"];
  /** The content of the snapshot file. */
  readonly snapshot: Buffer;
  readonly isLossConfirmed: boolean;
  readonly say: (line: string) => void;
  readonly askOnce: AskOnce;
}

export async function restore(
  config: Config,
  host: Host,
  { source, snapshot, say, ...options }: Request,
): Promise<void> {
  const { disk, env } = host;
  const progress = createProgress((text) => say(text.trimEnd()), env.now);
  const deps = { ...host, sourceDisk: disk, progress, ...options, signal: PATIENT.signal };
  if (source === undefined) {
    if (!(await finishRestore(config, disk))) await restoreMember(config, deps);
    return;
  }
  const fromFile: SourceRequest["make"] = (staged, knownRevision, making) => {
    const file = {
      size: async () => snapshot.length - FILE_HASH_BYTES,
      read: async (into: Uint8Array, position: number) => snapshot.copy(into, 0, position),
    };
    const raise = (latest: number) => raisedByClock(Math.max(latest, knownRevision), env.wallClock()) - latest;
    return makeMember(staged, making, raise, (backend) => fillFrom(file, backend, making));
  };
  const fromArchive: SourceRequest["make"] = (staged, knownRevision, making) => {
    const archive = must(host.archive, "an archive");
    return restoreArchive(
      { pointInTime: NEWEST, knownRevision },
      { ...making, archive, config: staged, wallClock: env.wallClock },
    );
  };
  const request = {
    replacesData: (await disk.list(config.dataDir)).length > 0,
    namesMembers: false,
    listsMembers: false,
  };
  await restoreSource(
    config,
    source === "file" ? { ...request, source: "other", make: fromFile } : { ...request, source, make: fromArchive },
    deps,
  );
}
