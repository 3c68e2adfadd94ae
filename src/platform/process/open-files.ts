/** Divides the open files that the process may have, so that connections cannot use up those that the storage needs. */
import { existsSync, readFileSync } from "node:fs";

export interface ConnectionRoom {
  /** From clients, on all client URLs. */
  readonly clients: number;
  /** From other members, on all peer URLs. */
  readonly peers: number;
  /** To each other member, for calls on behalf of clients. Most of them go to the leader. */
  readonly calls: number;
}

/**
 * Reserved for the log, the state store, snapshots, and connections to other members except calls: about seven to each,
 * and up to 16 to unknown ones (peer/limits.ts). etcd reserves the same number.
 */
const OWN_FILES = 150;
/**
 * The store keeps each segment open: about 50 for 2 GiB of uncompressed values, and fewer than 100 for 32 GiB. OWN_FILES has room
 * for about 70. A snapshot that is received, or replaced segments that a backup reads, can take as many again. So a limit above
 * the minimum reserves up to this many more.
 */
const MORE_SEGMENTS = 200;
/**
 * The minimum for a working member. A member of a cluster of three has about a dozen connections from each other one.
 */
const FEWEST: ConnectionRoom = { clients: 8, peers: 24, calls: 8 };

/**
 * Divides `limit` open files, which may be Infinity. After the reserved files, a sixteenth is for calls, half of the
 * rest for peers, and the remainder for clients. No share exceeds `wanted`.
 *
 * Opening a connection costs a client almost nothing. Without these limits, one client could cause the next `open` of
 * the state store to fail, which stops the member. Throws if the files do not suffice for the minimum.
 */
export function connectionRoom(limit: number, wanted: ConnectionRoom): ConnectionRoom {
  const least = OWN_FILES + FEWEST.clients + FEWEST.peers + FEWEST.calls;
  if (limit < least) {
    throw new Error(
      `this process may have only ${limit} files open, and a member needs ${least}: ` +
        "raise it (ulimit -n, LimitNOFILE= of a systemd unit, --ulimit nofile= of docker)",
    );
  }
  const left = limit - OWN_FILES - Math.min(MORE_SEGMENTS, Math.floor((limit - least) / 8));
  const calls = Math.min(wanted.calls, Math.max(FEWEST.calls, Math.floor(left / 16)));
  const peers = Math.min(wanted.peers, Math.max(FEWEST.peers, Math.floor((left - calls) / 2)));
  return { calls, peers, clients: Math.min(wanted.clients, left - calls - peers) };
}

let limit: number | undefined;

/** The hard limit. Node raises its soft limit to the hard limit at startup. */
export function openFilesLimit(): number {
  limit ??= limitInProc() ?? limitInReport();
  return limit;
}

function limitInProc(): number | undefined {
  const limits = existsSync("/proc/self/limits") ? readFileSync("/proc/self/limits", "latin1") : "";
  return Number(/^Max open files +(\d+)/m.exec(limits)?.[1]) || undefined;
}

/** Takes ten milliseconds. */
function limitInReport(): number {
  // Node's type declarations do not have this setting yet.
  const report: NodeJS.ProcessReport & { excludeNetwork?: boolean } = process.report;
  const { excludeNetwork = false } = report;
  // Otherwise the report would look up the names of the remote hosts of all open sockets.
  report.excludeNetwork = true;
  const { userLimits } = report.getReport() as {
    // Undefined on Windows.
    readonly userLimits?: { readonly open_files: { readonly soft: number | "unlimited" } };
  };
  report.excludeNetwork = excludeNetwork;
  const soft = userLimits?.open_files.soft ?? "unlimited";
  return soft === "unlimited" ? Number.POSITIVE_INFINITY : soft;
}
