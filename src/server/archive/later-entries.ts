/** Reads the entries with which an archive continues the log of a member. */
import type { Entry } from "../../../raft/types.ts";
import type { Env } from "../../platform/env.ts";
import type { TimelinePoint } from "../datadir/timeline/descent.ts";
import { withTimeout } from "../replication/timers.ts";
import { type Archive, BadObjectError } from "./archive.ts";
import { holeText, readCatalog } from "./catalog.ts";
import { areOtherLogs, digestAt, LogReader } from "./log-object.ts";

/** The archive may have been lost with a site, and then refuses no connection. */
const SILENCE_MS = 60_000;

export function unlessSilent<T>(env: Env, reading: Promise<T>): Promise<T> {
  return withTimeout(env, reading, SILENCE_MS, new Error(`no answer within ${SILENCE_MS / 1_000} s`));
}

/**
 * Yields the entries after `from` in blocks, at least up to `end`. Rejects if an entry is missing or cannot be read, or if the
 * archive continues another log than the one with the digest of `from`.
 */
export async function* laterEntries(
  env: Env,
  archive: Archive,
  from: { readonly index: number; readonly digest?: number | undefined },
  end: TimelinePoint,
): AsyncGenerator<readonly Entry[], void, undefined> {
  const catalog = await unlessSilent(env, readCatalog(archive, end.history));
  if (catalog === undefined) throw new Error(`${archive.url} does not have the timeline ${end.history}`);
  const logs = catalog.logsAfter(from.index).filter(({ first }) => first <= end.index);
  const reached = logs.at(-1) ?? from;
  if (reached.index < end.index) {
    const nextBase = catalog.bases.find((base) => base.index > reached.index);
    throw new Error(holeText(reached, nextBase));
  }
  let joint = from;
  for (const log of logs) {
    const reader = new LogReader(log, archive.get(log.path));
    try {
      let digest = (await unlessSilent(env, reader.header())).previous;
      const blocks = reader.blocks();
      const next = () => unlessSilent(env, blocks.next());
      for (let block = await next(); !block.done; block = await next()) {
        for (const entry of block.value) {
          if (entry.index === joint.index + 1 && areOtherLogs(digest, joint.digest))
            throw new BadObjectError(log.path, "continues the log of another cluster");
          if (entry.data.length > 0) digest = digestAt(entry);
        }
        yield block.value.filter(({ index }) => index > joint.index);
      }
      joint = { index: log.index, digest };
    } finally {
      await unlessSilent(env, reader.close());
    }
  }
}
