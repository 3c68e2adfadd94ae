/** Finds out which parts of a damaged log are known. */
import * as raftpb from "../../proto/generated/raftpb.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import type { Entry } from "../../raft/types.ts";
import type { LogPoint } from "./wal.ts";
import { WalIndex } from "./wal-index.ts";
import { ENTRY, HARD_STATE, METADATA, RecordWriter, SNAPSHOT } from "./wal-record.ts";
import { contentOf, type Found, type FoundRecord, type Scan } from "./wal-scan.ts";

/** Returns the result of `intactEntries` for each peer of the same history that answers. */
export type FetchEntries = (from: number, to: number) => Promise<readonly (readonly Entry[])[]>;

/** Ends a repair before it has changed anything. `lacks`: it may succeed when more peers answer. */
export class Refusal extends Error {
  readonly kind: "lacks" | "hopeless";

  constructor(kind: Refusal["kind"], text: string) {
    super(text);
    this.kind = kind;
  }
}

/** Records between which no entry or snapshot is lost. A step is the number of an item of the scan, from 1 on. */
export interface Stretch {
  readonly step: number;
  /** The loss before the stretch. Undefined if it begins with the log, or with a snapshot after which the log restarts. */
  readonly loss: { readonly where: string; readonly isOneEntry: boolean } | undefined;
  /** The end of the log after these records, as far as they show it. */
  log: WalIndex | undefined;
  /** The step of the first entry of `log`. That entry has replaced all earlier ones of the stretch. */
  firstStep: number;
  /** The last known commit index. */
  commit: number;
}

export interface Survey {
  readonly stretches: readonly Stretch[];
  readonly metadata: Buffer | undefined;
  /** Entries of peers that have the checksum of a spoiled one, by step. */
  readonly copies: ReadonlyMap<number, Entry>;
  /** The first segment whose checksums a repair changes. */
  readonly changedFrom: number;
  /** The place of a loss that no hard state follows. */
  readonly voteLostAt: string | undefined;
  /** The rolling checksum with which the oldest segment begins, or 0 if it is lost. */
  readonly seed: number;
  readonly digest: number;
}

const NO_PLACE = { segment: 0, offset: 0, crc: 0 };

export async function surveyLog(scan: Scan, fetch: FetchEntries): Promise<Survey> {
  let stretch: Stretch = { step: 0, loss: undefined, log: undefined, firstStep: 0, commit: 0 };
  const stretches = [stretch];
  const copies = new Map<number, Entry>();
  let segment = { sequence: 0, index: 0, path: "" };
  let metadata: Buffer | undefined;
  let voteLostAt: string | undefined;
  let changedFrom = Number.POSITIVE_INFINITY;
  let seed = 0;
  let digest = 0;
  let step = 0;
  const begin = (loss: Stretch["loss"], log?: WalIndex): void => {
    stretch = { step, loss, log, firstStep: step, commit: stretch.commit };
    stretches.push(stretch);
  };
  const lose = (where: string, type?: number): void => {
    changedFrom = Math.min(changedFrom, segment.sequence);
    if (type !== ENTRY) voteLostAt = where;
    if (type !== HARD_STATE) begin({ where, isOneEntry: type === ENTRY });
  };
  const append = ({ index, term }: LogPoint): void => {
    if (stretch.log === undefined || (index <= stretch.log.first && stretch.log.firstReadable > stretch.log.first)) {
      stretch.log = new WalIndex(index - 1, undefined);
      stretch.firstStep = step;
    }
    const { log } = stretch;
    if (index < log.first || index > log.last + 1 || term < (log.termAt(index - 1) ?? 0)) {
      throw new Refusal("hopeless", `entry ${index} in ${segment.path} does not follow the entries before it`);
    }
    log.append(index, term, NO_PLACE);
  };
  const acceptSnapshot = ({ index, term, confState }: walpb.Snapshot): void => {
    const { log, commit } = stretch;
    if (index <= commit || log?.termAt(index) === term) return;
    // etcd also records its own snapshots, and only the commit index tells them from received ones.
    if (confState !== undefined && voteLostAt !== undefined && (log === undefined || index < log.first)) {
      if (log === undefined) lose(voteLostAt);
    } else {
      begin(undefined, new WalIndex(index, term));
    }
  };

  for await (const found of scan.read()) {
    step++;
    digest = digestAfter(digest, found);
    if (step === 2 && found.kind === "intact") seed = found.before;
    if (found.kind === "segment") {
      segment = found.segment;
      if (segment.sequence === 0) stretch.log = new WalIndex(0, 0);
    } else if (found.kind === "gap") {
      lose(found.where);
    } else if (found.kind === "spoiled") {
      const next = stretch.log === undefined ? segment.index : stretch.log.last + 1;
      const copy = found.type === ENTRY ? await copyOf(found, next, fetch) : undefined;
      if (copy === undefined) {
        lose(`the record before offset ${found.end} of ${segment.path}`, found.type);
      } else {
        copies.set(step, copy);
        append(copy);
      }
    } else if (found.type === METADATA) {
      metadata ??= Buffer.from(found.data);
    } else if (found.type === ENTRY) {
      append(contentOf(found, ENTRY, raftpb.Entry) ?? undecodable(segment.path));
    } else if (found.type === SNAPSHOT) {
      acceptSnapshot(contentOf(found, SNAPSHOT, walpb.Snapshot) ?? undecodable(segment.path));
    } else if (found.type === HARD_STATE) {
      stretch.commit = (contentOf(found, HARD_STATE, raftpb.HardState) ?? undecodable(segment.path)).commit;
      voteLostAt = undefined;
    }
  }
  return { stretches, metadata, copies, changedFrom, voteLostAt, seed, digest };
}

/** Sums up the items of a scan, to check that a second one finds the same. */
export function digestAfter(digest: number, found: Found): number {
  return (Math.imul(digest, 31) + (found.kind === "intact" ? found.crc + found.type : found.kind.length)) | 0;
}

/** Returns an entry of a peer that has the record's checksum. The record has the index `next`, or replaces an earlier entry. */
async function copyOf(record: FoundRecord, next: number, fetch: FetchEntries): Promise<Entry | undefined> {
  const claimed = contentOf({ ...record, kind: "intact" }, ENTRY, raftpb.Entry)?.index;
  for (const index of new Set([next, claimed ?? next])) {
    for (const entry of (await fetch(index, index)).flat()) {
      const writer = new RecordWriter(record.before);
      writer.entry(entry);
      if (writer.crc === record.crc) return entry;
    }
  }
  return undefined;
}

function undecodable(path: string): never {
  throw new Refusal("hopeless", `a record in ${path} cannot be decoded`);
}
