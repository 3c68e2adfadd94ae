/** Keys that did not fit into a line. All of them are between the two that are named. */
export interface MoreKeys {
  readonly count: number;
  readonly first: string;
  readonly last: string;
}

/** A line of the audit log, without `time` and `member`. `quorate audit --help` explains the fields. */
export interface AuditLine {
  user?: string | undefined;
  address?: string;
  via?: string;
  operation: string;
  outcome?: "ok" | "denied" | "failed" | "unknown";
  error?: string;
  revision?: number | undefined;
  put?: readonly string[];
  morePut?: MoreKeys;
  deleted?: readonly string[];
  moreDeleted?: MoreKeys;
  keys?: readonly string[];
  ranges?: readonly (readonly [key: string, end: string])[];
  lease?: string;
  details?: Readonly<Record<string, unknown>>;
  id?: string;
  lines?: number;
  repeats?: number;
  since?: string;
}

export interface AuditCall {
  readonly user: string;
  readonly address: string;
  readonly operation: string;
}

export const DROPPED_LINES = "DroppedLines";

export interface AuditOutput {
  /** The number of lines that could not be written. */
  readonly dropped: number;
  /** Never blocks and never throws. */
  write(line: AuditLine): void;
  /** The same for the most frequent line: a successful call that has put one key. */
  writePut(call: AuditCall, revision: number, key: string): void;
}

/** The line for a connection or a request that is denied before it becomes a call. */
export function earlyDenial(
  operation: "ClientTLS" | "PeerTLS" | "HTTP" | "Join",
  address: string,
  error: string,
): AuditLine {
  return { user: "", address, operation, outcome: "denied", error };
}
