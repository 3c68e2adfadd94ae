import { join } from "node:path";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { openLevelBackend } from "../../../../storage/store/level-backend.ts";
import { findEtcdData } from "../../../server/datadir/etcd/etcd-data.ts";
import { quoted } from "../../../server/datadir/etcd/etcd-refusal.ts";
import { changeAsOwner } from "../../../server/datadir/files/run-by-root.ts";
import { RestoreError } from "../../../server/recovery/restore/new-member.ts";
import { type DataArguments, dataCommand } from "../data/data-command.ts";
import { refuseRunningMember, type StoppedDeps, stateOf } from "../data/stopped-member.ts";
import { sizeText } from "../terminal/size-text.ts";

export const defrag = dataCommand(async (args, stopped, { deps }) => {
  const { before, after } = await defragment(args, stopped, deps.disk);
  return [
    { json: "sizeBefore", label: "Size before", value: before, text: `${sizeText(before)} before` },
    { json: "sizeAfter", label: "Size after", value: after, text: `${sizeText(after)} after` },
  ];
});

/** The sizes of the state store in bytes. */
interface Sizes {
  readonly before: number;
  readonly after: number;
}

/** After an interruption, the store is intact and partly defragmented. */
async function defragment(
  { path: dataDir, walDir = join(dataDir, "member", "wal") }: DataArguments,
  { disk: readOnlyDisk, progress, signal }: StoppedDeps,
  disk: Disk,
): Promise<Sizes> {
  const place = { dataDir, walDir };
  if ((await findEtcdData(readOnlyDisk, place)) !== undefined) {
    throw new RestoreError(`${dataDir} holds the data of an etcd: use etcdutl defrag --data-dir ${quoted(dataDir)}`);
  }
  await refuseRunningMember(place, readOnlyDisk);
  const path = await stateOf(place, readOnlyDisk);
  const warn = (text: string): void => progress.say(`warning: ${text}`);
  return await changeAsOwner(place, warn, () => defragmentStore(dataDir, path, { disk, progress, signal }));
}

async function defragmentStore(dataDir: string, path: string, { disk, progress, signal }: StoppedDeps): Promise<Sizes> {
  const lock = await disk.lock(`${dataDir}/member/lock`);
  try {
    // A store of an earlier version is converted first, which can take minutes.
    const backend = await openLevelBackend(path, { onCopied: () => signal.throwIfAborted() }).catch(
      (error: unknown) => {
        signal.throwIfAborted();
        throw error;
      },
    );
    const before = backend.size().total;
    const stop = (): void => void backend.close();
    signal.addEventListener("abort", stop);
    try {
      signal.throwIfAborted();
      await backend
        .defragment({ onProgress: (part) => progress.at("defragmenting", part * before, before) })
        .finally(() => signal.throwIfAborted());
    } finally {
      signal.removeEventListener("abort", stop);
      await backend.close();
    }
    return { before, after: backend.size().total };
  } finally {
    await lock.release();
  }
}
