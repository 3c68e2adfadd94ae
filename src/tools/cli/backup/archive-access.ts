/** What the commands that read an archive share. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Backend } from "../../../../storage/backend.ts";
import { onAbort } from "../../../platform/abortable.ts";
import type { Archive } from "../../../server/archive/archive.ts";
import { ThreadedArchive } from "../../../server/archive/thread/threaded-archive.ts";
import { parseArchiveUrl, readIdentities } from "../../../server/config/archive.ts";
import type { Stores } from "../deps.ts";
import { identityFlag } from "./archive-flags.ts";

/** The signal ends the calls of `work` to the archive. */
export async function withArchive<T>(
  url: string,
  identityFile: string,
  signal: AbortSignal,
  work: (archive: Archive) => Promise<T>,
): Promise<T> {
  const identities = readIdentities(identityFlag.name, identityFile || undefined);
  const archive = new ThreadedArchive({ place: parseArchiveUrl(url), recipients: [], identities }, (line) =>
    process.stderr.write(`${line}\n`),
  );
  const removeListener = onAbort(signal, () => archive.close());
  try {
    return await work(archive);
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    removeListener();
    archive.close();
  }
}

export interface TemporaryStore {
  readonly backend: Backend;
  /** The path of a file beside it. */
  readonly part: string;
  /** Removes both. */
  close(): Promise<void>;
}

export async function temporaryStore({ openBackend }: Stores): Promise<TemporaryStore> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-past-"));
  const remove = () => rm(directory, { recursive: true, force: true });
  const backend = await openBackend(join(directory, "state")).catch((error: unknown) =>
    remove().then(() => Promise.reject(error)),
  );
  return { backend, part: join(directory, "base"), close: () => backend.close().finally(remove) };
}
