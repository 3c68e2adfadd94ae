/** What a member tells another one about its history: `GET /quorate/history`. */
import { unapplied } from "../../../../raft/raft.ts";
import { crc32c } from "../../../../storage/crc32c.ts";
import type { Wal } from "../../../../storage/wal/wal.ts";
import { asHistory, type History } from "../../../datadir/history-file.ts";
import { HISTORY_PATH, isClaim, isHistoryId } from "../../../peer/history-claim.ts";
import { PeerCallError } from "../../../peer/transport.ts";
import { withAnnounced } from "../../../replica/lost-disk-check.ts";
import type { Replica } from "../../../replica/replica.ts";
import type { Position } from "../../upkeep/store-comparison.ts";

/** Logs are compared for this many entries before and after the last one that both members have applied. */
const SPAN = 8;
const SAMPLE_BYTES = 1 << 20;

const STANDINGS = ["unknown", "removed", "not started", "has run"] as const;
export type Standing = (typeof STANDINGS)[number];

/** The checksum of an empty entry is 0. */
export type Fingerprint = readonly [index: number, term: number, checksum: number];

export interface Report extends Position {
  readonly claim: string;
  readonly history: History | undefined;
  /** What the history says about the member that has asked. */
  readonly standing: Standing;
  readonly entries: readonly Fingerprint[];
}

export function standingOf({ machine: { cluster }, raft }: Replica, id: bigint): Standing {
  if (cluster.isRemoved(id)) return "removed";
  const member = withAnnounced(cluster.members(), () => unapplied(raft))?.find((each) => each.id === id);
  if (member === undefined) return "unknown";
  return member.clientURLs.length > 0 ? "has run" : "not started";
}

/** Returns the entries around an applied index, as far as the log still has them. */
export async function sampleLog({ machine, raft }: Replica, wal: Wal, around: number): Promise<Fingerprint[]> {
  const from = Math.max(around - SPAN, wal.firstIndex);
  const through = Math.min(around + SPAN, machine.appliedIndex);
  const later = unapplied(raft)?.filter(({ index }) => index <= around + SPAN) ?? [];
  const stored = from <= through ? await wal.read(from, through, SAMPLE_BYTES) : undefined;
  return [...(stored?.entries ?? []), ...later].map(({ index, term, data }) => [index, term, crc32c(data)]);
}

/** `index` is the applied index of the member that asks, or 0 if it needs no entries. A member that heals sends no body. */
export function parseQuestion(body: Buffer): { readonly from: bigint; readonly index: number } | undefined {
  if (body.length === 0) return { from: 0n, index: 0 };
  const [, from, index] = /^(\d{1,20}) (\d{1,15})$/.exec(body.toString("latin1")) ?? [];
  return from === undefined ? undefined : { from: BigInt(from), index: Number(index) };
}

/** Returns undefined if the peer does not answer, or knows no histories. */
export async function askForReport(
  replica: Replica,
  peer: bigint,
  index: number,
  timeoutMs: number,
): Promise<Report | undefined> {
  const request = { method: "GET", path: HISTORY_PATH, body: Buffer.from(`${replica.memberId} ${index}`), timeoutMs };
  try {
    const { status, body } = await replica.transport.request(peer, request);
    return status === 200 ? asReport(JSON.parse(body.toString()) ?? {}) : undefined;
  } catch (error) {
    if (error instanceof PeerCallError || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

export function asReport({
  claim,
  history: given,
  standing,
  entries,
  index,
  revision,
  keys,
}: Report): Report | undefined {
  const history = asHistory(given);
  const isTriple = (each: unknown): boolean =>
    Array.isArray(each) && each.length === 3 && each.every(Number.isSafeInteger);
  const isValid =
    isClaim(claim) &&
    history?.id === (isHistoryId(claim) ? claim : undefined) &&
    STANDINGS.includes(standing) &&
    Array.isArray(entries) &&
    entries.length <= 2 * SPAN + 1 &&
    [[index, revision, keys], ...entries].every(isTriple);
  return isValid ? { claim, history, standing, entries, index, revision, keys } : undefined;
}
