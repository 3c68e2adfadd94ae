/** What a member tells operators about its archive. */

export const PROBLEM_KINDS = [
  /** A call of this member has failed, or the archive has not answered since the start. */
  "access",
  /** This member does not see what the leader has shipped, or the archive was replaced by another one. */
  "unshared",
  /** The recipients or private keys of this member do not fit the archive or each other. */
  "keys",
  /** Another cluster has written to the archive, so it is not clear which state is the newest. */
  "rival",
  /** The last verification has failed. */
  "verification",
  /** The clock of this member differs from those of the others. */
  "clock",
  /** The leader prunes nothing, because it does not know the retention of a member. */
  "retention",
] as const;

export type ProblemKind = (typeof PROBLEM_KINDS)[number];

export interface ArchiveStatus {
  /** The age of the oldest applied entry that the archive lacks. */
  readonly lagMs: number;
  readonly intervalMs: number;
  /** Undefined until this member knows of a base. All points in time since the time `restoresFrom` can be restored. */
  readonly content: { readonly isEncrypted: boolean; readonly restoresFrom: number } | undefined;
  /** The last verification that has passed. Without a replay, only checksums were compared. */
  readonly verified: { readonly agoMs: number; readonly isReplayed: boolean } | undefined;
  /** Each text names the cause and, where it is known, the remedy. It may quote the store. */
  readonly problems: ReadonlyMap<ProblemKind, string>;
}

export const VERIFY_EVERY_MS = 12 * 3_600_000;
