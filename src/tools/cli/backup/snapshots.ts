import { open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { syncDirectory } from "../../../../storage/disk/directory-sync.ts";
import type { Connection } from "../../../client/connection.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { CommandFailure, Exit, onlyArgument, requestMessage } from "../failure.ts";
import { progressLine } from "../terminal/progress-line.ts";
import { verifiedSnapshot } from "./verified-snapshot.ts";

/** The user may write to the directory but not read it, or its file system has no sync for directories. */
const CANNOT_SYNC: ReadonlySet<string | undefined> = new Set(["EACCES", "EPERM", "EINVAL", "ENOTSUP", "ENOSYS"]);

const mebibytes = (bytes: number): number => Math.round(bytes / (1 << 20));

export const save: Command = {
  args: "FILE",
  about: "write a backup of a member's data",
  examples: ["backup.db"],
  run: onCluster(async ({ args, flags, session, deps }) => {
    const path = onlyArgument(args, "snapshot save expects one argument <filename>");
    const addresses = await session.addresses;
    if (addresses.length !== 1) {
      throw new CommandFailure(
        Exit.interrupted,
        `snapshot must be requested to one selected node, not multiple [${addresses.join(" ")}]`,
      );
    }
    const connection = await session.connection.catch((error: unknown) => {
      const isOfLogin = error instanceof CommandFailure && error.exitCode === Exit.noConnection;
      throw isOfLogin ? new CommandFailure(Exit.interrupted, error.message, error.advice) : error;
    });
    // Only a limit that the user has set counts, because large snapshots take long.
    const signal = flags.isGiven("command-timeout") ? AbortSignal.timeout(session.timeoutMs) : undefined;
    try {
      await saveSnapshot(path, connection, signal);
    } catch (error) {
      throw new CommandFailure(Exit.interrupted, requestMessage(error));
    }
    deps.out(`Snapshot saved at ${path}\n`);
  }),
};

/** The file gets its name when it is complete, its checksum is right, and `check` has accepted it. */
export async function saveSnapshot(
  path: string,
  connection: Connection,
  signal: AbortSignal | undefined,
  check?: (part: string) => Promise<void>,
): Promise<void> {
  const part = `${path}.part`;
  const file = await open(part, "w", 0o600);
  const progress = progressLine();
  try {
    let written = 0;
    for await (const { blob, remainingBytes } of verifiedSnapshot(connection, signal)) {
      await file.writeFile(blob);
      written += blob.length;
      progress.show(mebibytes(written), mebibytes(written + remainingBytes), "MiB");
    }
    await file.sync();
    await file.close();
    progress.end();
    await check?.(part);
    await rename(part, path);
    await syncDirectory(dirname(path)).catch((error: NodeJS.ErrnoException) => {
      if (!CANNOT_SYNC.has(error.code)) throw error;
    });
  } catch (error) {
    await file.close().catch(() => undefined);
    await rm(part, { force: true });
    if (signal?.aborted !== true) throw error;
    throw signal.reason?.name === "TimeoutError" ? new Error("context deadline exceeded") : signal.reason;
  } finally {
    progress.end();
  }
}
