import { open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { syncDirectory } from "../../../../storage/disk/directory-sync.ts";
import type { Connection } from "../../../client/connection.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { CommandFailure, Exit, isRequestError, onlyArgument, requestMessage } from "../failure.ts";
import { isSerializable } from "../keys/keys.ts";
import { consistencyFlag } from "../keys/range-flags.ts";
import { progressLine } from "../terminal/progress-line.ts";
import { confirmCurrent } from "./member-state.ts";
import { verifiedSnapshot } from "./verified-snapshot.ts";

/** The user may write to the directory but not read it, or its file system has no sync for directories. */
const CANNOT_SYNC: ReadonlySet<string | undefined> = new Set(["EACCES", "EPERM", "EINVAL", "ENOTSUP", "ENOSYS"]);

const mebibytes = (bytes: number): number => Math.round(bytes / (1 << 20));

export const save: Command = {
  args: "FILE",
  about: "write a backup of the cluster's data",
  notes: [
    "The command fails unless a quorum confirms that the member has all acknowledged writes. With --consistency=s, it saves",
    "the member's own state instead, which may be old. That is the default under the name etcdctl.",
  ],
  flags: [consistencyFlag],
  examples: ["backup.db", "rescued.db --consistency=s"],
  run: onCluster(async ({ program, args, flags, session, deps }) => {
    const path = onlyArgument(args, "snapshot save expects one argument <filename>");
    const takesOwnState = flags.isGiven("consistency")
      ? isSerializable(flags.text("consistency"))
      : program === "etcdctl";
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
    if (!takesOwnState) await confirmCurrent(connection).catch(failUnconfirmed);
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

function failUnconfirmed(error: unknown): never {
  if (!isRequestError(error)) throw error;
  if (error.reason === "userEmpty" || error.reason === "permissionDenied") {
    throw new CommandFailure(
      Exit.interrupted,
      error.message,
      "A snapshot needs a user with the role root: use --user.",
    );
  }
  throw new CommandFailure(
    Exit.interrupted,
    `nothing was saved, because the member may lack acknowledged writes: ${requestMessage(error)}`,
    "Ask another member. To rescue this member's own state, add --consistency=s, and choose a new file.",
  );
}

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
