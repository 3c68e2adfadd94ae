/** `quorate backup`: what a nightly job needs around `snapshot save`. */
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { rpcs } from "../../../../proto/generated/services.ts";
import { DATA_LOST } from "../../../api/data-lost.ts";
import { hexId } from "../../../api/ids.ts";
import type { Connection } from "../../../client/connection.ts";
import { counted } from "../../../platform/text.ts";
import type { ClientDeps, Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { isExplained } from "../connection/own-certificate.ts";
import { type Session, urlOf } from "../connection/session.ts";
import { badArguments, CommandFailure, Exit, isRequestError, messageOf, requestMessage } from "../failure.ts";
import { flag } from "../flags.ts";
import { type BackupOrigin, backupName, originOfBackup } from "./backup-name.ts";
import { checkedKeyCount } from "./declarations.ts";
import { compareCopies, hasLostData, lastCopies } from "./last-copy.ts";
import { localClusterId } from "./local-cluster.ts";
import { confirmCurrent, statusWithTimeline } from "./member-state.ts";
import { saveSnapshot } from "./snapshots.ts";

const NOT_SAVED = "no backup was saved, and none deleted";
const ADVICE =
  "`quorate doctor` says why. `quorate snapshot save FILE --consistency=s` saves what one member has, also without quorum, unless that member is starting.";

interface Source extends BackupOrigin {
  readonly connection: Connection;
  /** Only set by `lastCopies`. */
  readonly mayBeAhead?: readonly string[];
}

export const backup: Command = {
  args: "DIRECTORY",
  about: "save a new snapshot, check it, and delete old snapshots",
  flags: [flag("keep", "how many backups of this cluster's timeline stay in DIRECTORY; 0: all", "number", "0")],
  examples: ["/var/backups/quorate --keep 14"],
  run: onCluster(async (call) => {
    const { args, flags, deps } = call;
    const [directory, ...more] = args;
    if (!directory || more.length > 0) throw badArguments("backup expects one argument <directory>");
    const keep = Number(flags.number("keep"));
    if (keep < 0) throw badArguments("--keep must be a number of backups, or 0 for all");
    // The single executable starts again for this, so it must come before any effect or question.
    await deps.loadStores();
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const { source, name, keys } = await saveFromAny(call, directory);
    deps.out(`Saved and checked ${join(directory, name)}: ${counted(keys, "key")}\n`);
    if (source.mayBeAhead?.length) {
      const doubt = `no quorum has confirmed this backup, and ${source.mayBeAhead.join(", ")} may have later writes`;
      throw new CommandFailure(Exit.failed, doubt, "Name all members that still run in --endpoints.");
    }
    if (keep > 0 && source.mayBeAhead === undefined) await prune(directory, name, source, keep, deps);
  }),
};

/** Tries the endpoints in their order. */
async function saveFromAny({ flags, session, deps }: Call, directory: string) {
  const failures: string[] = [];
  /** Set with the first download. Before it, an interrupt ends the process. */
  let interrupted: AbortSignal | undefined;
  for await (const [address, source] of sources(session, deps)) {
    if (typeof source === "string") {
      failures.push(`  ${address}: ${source}`);
      continue;
    }
    const name = backupName(deps.wallTime(), source);
    const limit = flags.isGiven("command-timeout") ? [AbortSignal.timeout(session.timeoutMs)] : [];
    interrupted ??= deps.interruption();
    const signal = AbortSignal.any([interrupted, ...limit]);
    try {
      let keys = 0;
      await saveSnapshot(join(directory, name), source.connection, signal, async (part) => {
        keys = await checkedKeyCount(part, deps, signal).catch((error: unknown) => {
          throw new Error(`its check has failed: ${messageOf(error)}`);
        });
      });
      return { source, name, keys };
    } catch (error) {
      const why = requestMessage(error);
      // Another member cannot help with an error of this machine's disk.
      const isLocal = error instanceof Error && "syscall" in error;
      if (isLocal || interrupted.aborted) throw new CommandFailure(Exit.failed, `${NOT_SAVED}: ${why}`);
      deps.err(`The backup from ${address} has failed: ${why}\n`);
      failures.push(`  ${address}: ${why}`);
    }
  }
  const reasons = failures.join("\n");
  if (interrupted !== undefined) throw new CommandFailure(Exit.failed, `${NOT_SAVED}:\n${reasons}`);
  throw new CommandFailure(
    Exit.failed,
    `no member has confirmed that its data is current:\n${reasons}`,
    failures.every(isExplained) ? undefined : ADVICE,
  );
}

/** A member that has lost its directory may have the last copy of its timeline. Then only that timeline is saved. */
async function* sources(
  session: Session,
  deps: ClientDeps,
): AsyncGenerator<readonly [address: string, source: Source | string]> {
  const addresses = await session.addresses;
  const isLost = await Promise.all(addresses.map((address) => hasLostData(session, address)));
  const lost = addresses.filter((_, i) => isLost[i]);
  if (lost.length === 0) {
    for (const address of addresses) {
      const source = await currentMember(session, address);
      if (source === DATA_LOST.message) lost.push(address);
      else yield [address, source];
    }
    if (lost.length === 0) return;
  }
  const copies = await compareCopies(session, lost);
  const reached = Math.max(
    ...copies.map(({ address, state }) => (lost.includes(address) ? (state?.revision ?? 0) : 0)),
  );
  for (const copy of copies) {
    const { address, failure } = copy;
    if (lost.includes(address)) {
      if (failure !== undefined) yield [address, `${failure} (it has lost its data directory: do not stop it)`];
      continue;
    }
    const source = copy.isForeign ? undefined : (failure ?? (await currentMember(session, address)));
    // Revisions do not go back within a timeline, so this also finds one whose id is unknown.
    if (source === undefined || (typeof source !== "string" && source.revision < reached)) {
      copy.isForeign = true;
      deps.err(`Skipped ${address}: it has another timeline than ${lost.join(", ")}, whose data directory is lost.\n`);
    } else yield [address, source];
  }
  for (const last of lastCopies(copies)) yield [last.address, last];
}

/** Returns the member, or why it is no source. A member that is partitioned would give an old state. */
async function currentMember(session: Session, address: string): Promise<Source | string> {
  try {
    const connection = await session.connect([address]);
    await confirmCurrent(connection);
    const { header, timeline = await standInTimeline(session, connection) } = await statusWithTimeline(connection);
    return { connection, clusterId: hexId(header?.clusterId ?? 0n), timeline, revision: header?.revision ?? 0 };
  } catch (error) {
    if (isRequestError(error) && (error.reason === "userEmpty" || error.reason === "permissionDenied")) {
      throw new CommandFailure(Exit.failed, error.message, "A backup needs a user with the role root: use --user.");
    }
    if (!isRequestError(error) && !(error instanceof CommandFailure)) throw error;
    return requestMessage(error);
  }
}

async function standInTimeline(session: Session, connection: Connection): Promise<string | undefined> {
  const { members } = await connection.call(rpcs.ClusterMemberList, {}, { isRepeatable: true });
  const peerUrls = members.flatMap(({ peerURLs }) => peerURLs);
  // The scheme says nothing about the place.
  const endpointUrls = (await session.addresses).map((address) => urlOf(address, false).replace(/^https:/, "http:"));
  return localClusterId(peerUrls, endpointUrls);
}

/**
 * Deletes only backups of this timeline that this command has named. One with a higher revision stays: the cluster was rolled back
 * since, so that file may be the last copy. A later one also stays: two runs at the same time would otherwise delete each
 * other's backups.
 */
async function prune(directory: string, saved: string, source: Source, keep: number, deps: ClientDeps): Promise<void> {
  const isOwn = (origin: BackupOrigin | undefined): boolean =>
    origin?.clusterId === source.clusterId && origin.timeline === source.timeline;
  const others = (await readdir(directory))
    .filter((name) => name < saved && isOwn(originOfBackup(name)))
    .sort()
    .reverse();
  for (const name of others.slice(keep - 1)) {
    const path = join(directory, name);
    if (Number(originOfBackup(name)?.revision) > source.revision) {
      deps.err(`Kept ${path}: it has a higher revision than the cluster. Delete it if nobody needs it.\n`);
    } else {
      await rm(path, { force: true });
      deps.out(`Deleted ${path}\n`);
    }
  }
}
