/**
 * The file `member/history` says to which timeline the data of a member belongs. It is readable when the store or the log is
 * damaged. It has two copies of one line, each with a checksum and in blocks of its own.
 */

import * as v from "valibot";
import { crc32c } from "../../../../storage/crc32c.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { listOf } from "../../../platform/schemas.ts";
import { isTimelineId } from "../../peer/timeline-claim.ts";
import { replaceFile } from "../files/state-files.ts";
import { type Birth, birthSchema } from "./birth.ts";
import { parseDescent } from "./descent.ts";
import { birthOfFailover, birthOfRecovery } from "./earlier-births.ts";
import { type Split, splitSchema } from "./split.ts";

export const TIMELINE_FILE = "history";
const BLOCK_BYTES = 4096;
/** Far above the longest record. A larger file is damaged. */
const MAX_COPY_BYTES = 1 << 20;
/** `upgraded`: the cluster got its id while it ran. */
const ORIGINS = ["founded", "restored", "forced", "upgraded"] as const;

export interface Timeline {
  readonly id: string;
  readonly origin: (typeof ORIGINS)[number];
  /** When the id was drawn, such as 2026-01-31T12:00:00Z. Only for operators. */
  readonly since: string;
  /** See descent.ts. */
  readonly descent?: string | undefined;
  /** The ids of the timelines whose replicas were promoted on the way to this one, the latest first. */
  readonly supersedes?: readonly string[] | undefined;
  /** From the first of those timelines. Only a failover that raises the revision records it. */
  readonly split?: Split | undefined;
  /** Set after a restore or a force, except in a drill. */
  readonly birth?: Birth | undefined;
}

/** The file has room for this many ids beside the descents. */
export const MAX_SUPERSEDED = 16;

export interface TimelineRecord {
  /** From a restore until the first start, which puts these two into `candidate`. */
  readonly descent?: string | undefined;
  readonly birth?: Birth | undefined;
  readonly history?: Timeline | undefined;
  /** What this member proposes if it becomes the first leader. Set only while the member is new. */
  readonly candidate?: Timeline | undefined;
  /** Replaces `history` if the log has an entry of this term, which --force-new-cluster writes after this file. */
  readonly forced?: { readonly history: Timeline; readonly term: number } | undefined;
}

/** Returns an empty record if the file is missing, or if both copies are damaged. `isDamaged` is true if one is. */
export async function readTimelineFile(
  disk: Disk,
  memberDir: string,
): Promise<TimelineRecord & { readonly isDamaged: boolean }> {
  const path = `${memberDir}/${TIMELINE_FILE}`;
  const first = await readCopy(disk, path, 0);
  const second = await readCopy(disk, path, 1);
  return { ...(first ?? second), isDamaged: first === undefined || second === undefined };
}

/** Replaces the file atomically. Resolves when that is durable. Calls must not overlap. */
export async function writeTimelineFile(disk: Disk, memberDir: string, record: TimelineRecord): Promise<void> {
  const { history, candidate, forced, descent, birth } = record;
  const copy = copyOf(JSON.stringify({ history, candidate, forced, descent, birth }));
  await replaceFile(disk, `${memberDir}/${TIMELINE_FILE}`, Buffer.concat([copy, copy]));
}

/** Returns undefined unless the value, which comes from a file or a peer, is a timeline. A candidate may not have begun. */
export function asTimeline(value: unknown, hasBegun = true): Timeline | undefined {
  const fields = (value ?? {}) as Record<string, unknown>;
  const { id, origin: given, since, descent, supersedes, split } = fields;
  const origin = ORIGINS.find((known) => known === given);
  const isTime = typeof since === "string" && /^[\dTZ:+-]{1,30}$/.test(since);
  if (!isTimelineId(id) || origin === undefined || !isTime) return undefined;
  const timeline: Timeline = {
    id,
    origin,
    since,
    ...ifDescent(descent),
    ...ifSupersedes(supersedes),
    ...ifSplit(split),
  };
  const birth =
    birthIn(fields, hasBegun) ?? (timeline.supersedes && birthOfFailover(timeline.supersedes, timeline.split));
  return birth === undefined ? timeline : { ...timeline, birth };
}

function birthIn({ birth, recovery }: Record<string, unknown>, hasBegun: boolean): Birth | undefined {
  return v.is(birthSchema, birth) ? birth : birthOfRecovery(recovery, hasBegun);
}

const supersedesSchema = listOf(v.custom<string>(isTimelineId), MAX_SUPERSEDED);
const ifSupersedes = (value: unknown) => v.is(supersedesSchema, value) && { supersedes: value };
const ifSplit = (value: unknown) => v.is(splitSchema, value) && { split: value };
const ifDescent = (value: unknown) => parseDescent(value) && { descent: value as string };

function copyOf(json: string): Buffer {
  const checksum = crc32c(Buffer.from(json)).toString(16).padStart(8, "0");
  const line = Buffer.from(`${checksum} ${json}`);
  const copy = Buffer.alloc(BLOCK_BYTES * Math.ceil((line.length + 1) / BLOCK_BYTES), " ");
  line.copy(copy);
  copy.write("\n", copy.length - 1);
  return copy;
}

/** Returns undefined for a damaged copy. */
async function readCopy(disk: Disk, path: string, which: 0 | 1): Promise<TimelineRecord | undefined> {
  try {
    const file = await disk.open(path);
    if (file === undefined) return {};
    const bytes = await closing(file, async () => {
      const blocks = Math.max(1, Math.floor((await file.size()) / (2 * BLOCK_BYTES)));
      const copy = Buffer.alloc(Math.min(blocks * BLOCK_BYTES, MAX_COPY_BYTES));
      await file.read(copy, which * copy.length);
      return copy;
    });
    const json = bytes.toString("utf8", 9).trimEnd();
    if (!copyOf(json).equals(bytes)) return undefined;
    const fields = JSON.parse(json) ?? {};
    const { history, candidate, forced, descent } = fields;
    const birth = birthIn(fields, false);
    const next = asTimeline(forced?.history);
    return {
      ...ifDescent(descent),
      ...(birth && { birth }),
      history: asTimeline(history),
      candidate: asTimeline(candidate, false),
      forced: next && { history: next, term: Number(forced.term) },
    };
  } catch (error) {
    // File systems with checksums report damage as EIO.
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === "EIO") return undefined;
    throw error;
  }
}
