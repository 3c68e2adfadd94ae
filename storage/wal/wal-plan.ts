/**
 * Decides what replaces the lost entries of a log.
 *
 * Lost records may have replaced entries before them. So the plan starts at the last stretch, which is certain, and goes backwards.
 * An index and a term identify an entry and all before it (Raft's log matching). An entry precedes a certain one if it has the
 * index before it, and
 *
 * - the same term, because one leader has created both, or
 * - it precedes that entry in the log of a peer, or
 * - this member has committed or applied it.
 *
 * If a missing entry was applied, or a later snapshot replaces it, the log restarts after it with a snapshot record. The entries
 * before that record stay in the files, where other members find them.
 */
import { must } from "../../raft/assert.ts";
import type { Entry } from "../../raft/types.ts";
import type { LogPoint } from "./wal.ts";
import { entryFrameBound } from "./wal-record.ts";
import { entryFault } from "./wal-rules.ts";
import { type FetchEntries, Refusal, type Stretch } from "./wal-survey.ts";

/** The number of entries that are requested together. */
const PAGE_ENTRIES = 1024;
/** Limits the memory for the entries of peers. */
const MAX_FETCHED_BYTES = 256 << 20;

/** The records to write in place of the loss before a stretch. */
export interface Patch {
  readonly snapshot?: LogPoint | undefined;
  readonly entries: readonly Entry[];
  /** The entries and snapshots of the stretch before this step are left out. */
  readonly keepFrom: number;
}

type Loss = NonNullable<Stretch["loss"]>;

const LEFT_OUT: Patch = { entries: [], keepFrom: Number.POSITIVE_INFINITY };

/** Returns a patch for each loss, by its step. `firstIndex` is from the name of the oldest segment. Throws Refusal. */
export async function planPatches(
  stretches: readonly Stretch[],
  firstIndex: number,
  applied: LogPoint | undefined,
  fetch: FetchEntries,
): Promise<ReadonlyMap<number, Patch>> {
  const patches = new Map<number, Patch>();
  const peers = new Offers(fetch);
  /** False before a restart of the log. */
  let isLive = true;
  /** The stretch that the entries after it continue. */
  let continued: Stretch | undefined;
  for (let at = stretches.length - 1; at > 0; ) {
    const stretch = stretches[at--] as Stretch;
    const { step, loss, log } = stretch;
    if (loss === undefined) {
      isLive = false;
    } else if (!isLive && step !== continued?.step && !hasCommittedEntry(stretch)) {
      patches.set(step, LEFT_OUT);
    } else if (log === undefined) {
      patches.set(step, { snapshot: lostLastEntry(loss, stretches[at], applied), entries: [], keepFrom: step });
      isLive = false;
    } else {
      const first = { index: log.first, term: must(log.termAt(log.first), "a stretch has its first entry") };
      const chain = await chainBefore(first, stretches.slice(0, at + 2), firstIndex, applied, peers);
      if (isLive) refuseUnappliedHole(chain, first, loss, applied);
      placePatch(patches, patchOf(chain, first, stretch.firstStep), stretches.slice(chain.after + 1, at + 2));
      at = chain.after;
      if (chain.isComplete) continued = stretches[at];
      else isLive = false;
    }
  }
  return patches;
}

function hasCommittedEntry({ log, commit }: Stretch): boolean {
  return log !== undefined && log.first <= commit;
}

/** Identifies a loss that no entry follows. Throws Refusal unless it is exactly the last applied entry. */
function lostLastEntry(loss: Loss, before: Stretch | undefined, applied: LogPoint | undefined): LogPoint {
  if (!loss.isOneEntry) throw new Refusal("hopeless", `the last entries may have been at ${loss.where}`);
  if (applied === undefined || before?.log?.last !== applied.index - 1) {
    throw new Refusal("lacks", `no member has sent the last entry, which was in ${loss.where}`);
  }
  return applied;
}

/** Throws Refusal if the chain lacks an entry that the member has not applied. */
function refuseUnappliedHole(chain: Chain, first: LogPoint, loss: Loss, applied: LogPoint | undefined): void {
  const missing = (chain.entries[0] ?? first).index - 1;
  if (!chain.isComplete && missing > (applied?.index ?? 0)) {
    throw new Refusal("lacks", `no member has sent entry ${missing}, which the damage at ${loss.where} affects`);
  }
}

/** An incomplete chain restarts the log with a snapshot record. `first` follows the chain, and is at `firstStep`. */
function patchOf({ entries, isComplete, term }: Chain, first: LogPoint, firstStep: number): Patch {
  if (isComplete) return { entries, keepFrom: firstStep };
  const lowest = entries[0] ?? first;
  if (term !== undefined) return { snapshot: { index: lowest.index - 1, term }, entries, keepFrom: firstStep };
  // A snapshot record needs a term. The missing entry's is unknown, so the next entry becomes the snapshot.
  const snapshot = { index: lowest.index, term: lowest.term };
  return { snapshot, entries: entries.slice(1), keepFrom: entries.length > 0 ? firstStep : firstStep + 1 };
}

/** The entries go to the earliest loss that the patch covers, because the commit indexes after it refer to them. */
function placePatch(patches: Map<number, Patch>, patch: Patch, covered: readonly Stretch[]): void {
  for (const [position, { step }] of covered.entries()) {
    patches.set(step, position === 0 ? patch : { entries: [], keepFrom: patch.keepFrom });
  }
}

interface Chain {
  readonly entries: Entry[];
  /** The position of the last stretch that has not been replaced. */
  readonly after: number;
  /** Whether the entries continue that stretch. */
  readonly isComplete: boolean;
  /** The term of the entry before them, if it is known. */
  readonly term: number | undefined;
}

/** Collects the entries before `first`, which begins the last stretch, from the peers, until an earlier stretch has the rest. */
async function chainBefore(
  first: LogPoint,
  stretches: readonly Stretch[],
  firstIndex: number,
  applied: LogPoint | undefined,
  peers: Offers,
): Promise<Chain> {
  const entries: Entry[] = [];
  let after = stretches.length - 2;
  const end = (isComplete: boolean, term?: number): Chain => ({ entries: entries.reverse(), after, isComplete, term });
  for (let next = first; ; ) {
    const index = next.index - 1;
    const { log, loss, commit } = stretches[after] as Stretch;
    if (loss !== undefined && (log === undefined || index < log.first)) {
      after--;
      continue;
    }
    // The files begin with a loss, or with replaced entries.
    const lowest = log?.first ?? Math.min(firstIndex, (applied?.index ?? firstIndex) + 1);
    if (index < lowest) return end(true);

    let term = index === applied?.index ? applied.term : undefined;
    const own = log?.termAt(index);
    if (log?.termAt(Math.min(index, log.last)) === next.term) term = next.term;
    if (index <= commit || log?.termAt(next.index) === next.term) term ??= own;
    const from = Math.max(Math.min(log?.last ?? lowest, index), index - PAGE_ENTRIES, 1);
    const entry = own !== undefined && own === term ? undefined : await peers.before(next, term, from);
    if (own !== undefined && own === (entry?.term ?? term)) {
      // A lost snapshot of the bootstrap entries would forbid to apply them (wal-replay.ts). No peer offers them in that case.
      const mayBeRestored =
        log?.first === 1 && log.termAt(log.last) === 1 && first.term > 1 && !stretches[after + 1]?.loss?.isOneEntry;
      return end(!mayBeRestored || (await peers.before({ index: 2, term: 1 }, 1, 1)) !== undefined, own);
    }
    if (entry === undefined) return end(false, term);
    entries.push(entry);
    next = entry;
  }
}

/** The entries that peers have sent. */
class Offers {
  readonly #fetch: FetchEntries;
  readonly #entries = new Map<string, Entry>();
  /** For an entry, the term of the one before it. */
  readonly #termsBefore = new Map<string, number>();
  #bytes = 0;

  constructor(fetch: FetchEntries) {
    this.#fetch = fetch;
  }

  /** Returns the entry before `next`, whose term may be known. A request includes the entries from `from` on. */
  async before(next: LogPoint, term: number | undefined, from: number): Promise<Entry | undefined> {
    const index = next.index - 1;
    const find = (): Entry | undefined =>
      this.#entries.get(keyOf({ index, term: term ?? this.#termsBefore.get(keyOf(next)) ?? next.term }));
    // A peer limits the size of its answer, and leaves out an entry if it is unsure that the next one follows it.
    for (let count = next.index - from; count > 0 && find() === undefined; count >>= 1) {
      await this.#request(next.index - count, next.index);
    }
    if (find() === undefined) await this.#request(index, index);
    return find();
  }

  async #request(from: number, to: number): Promise<void> {
    if (this.#bytes > MAX_FETCHED_BYTES) return;
    for (const list of await this.#fetch(from, to)) {
      for (const [i, entry] of list.entries()) {
        if (entryFault(entry) !== undefined) continue;
        const key = keyOf(entry);
        const previous = list[i - 1];
        if (previous?.index === entry.index - 1) this.#termsBefore.set(key, previous.term);
        const known = this.#entries.get(key);
        if (known === undefined) {
          this.#entries.set(key, { ...entry, data: Buffer.from(entry.data) });
          this.#bytes += entryFrameBound(entry);
        } else if (known.type !== entry.type || Buffer.compare(known.data, entry.data) !== 0) {
          throw new Refusal(
            "hopeless",
            `the other members have different entries ${entry.index} of term ${entry.term}`,
          );
        }
      }
    }
  }
}

function keyOf({ index, term }: LogPoint): string {
  return `${index} ${term}`;
}
