/** The keys of a prefix as `quorate apply` has shown them. It writes only while they stay that way. */
import { Compare, CompareCompareResult } from "../../../../proto/generated/etcdserverpb.ts";
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { commit, isTooLarge, type Outcome, type Write } from "../key-space/commit.ts";
import { pagesOf } from "../key-space/range-reader.ts";
import { countKeys, latestRevision } from "../key-space/readable.ts";
import { isStillAt } from "../keys/revisions.ts";
import { progressLine } from "../terminal/progress-line.ts";
import type { ImportFile } from "./file-content.ts";
import { presentOf } from "./import-batch.ts";
import type { ImportMemory } from "./import-memory.ts";
import type { Present } from "./import-plan.ts";

/** A member reads all keys of a range to check a condition on it, and applies no other write meanwhile. */
const MOST_GUARDED_KEYS = 10_000;
/** After this many conflicts that only keys with a lease have caused, the condition on the whole prefix is dropped, unless it is required. */
const GUARDED_ATTEMPTS = 5;

export type GuardedOutcome =
  | Exclude<Outcome, { readonly kind: "conflict" }>
  /** Nothing is written, because another client has added, changed or deleted these keys. */
  | { readonly kind: "changed"; readonly keys: readonly string[] };

interface ImportQuery {
  readonly connection: Connection;
  readonly range: WireRange;
  readonly file: ImportFile;
  readonly memory: ImportMemory;
  readonly withLeased: boolean;
  /** The transaction must have the condition on the whole prefix, whatever that costs. */
  readonly isStrict: boolean;
  readonly signal: AbortSignal;
}

/** The keys of the prefix at one revision. */
interface Listing {
  readonly revision: number;
  readonly total: number;
}

export class SeenPrefix {
  readonly #question: ImportQuery;
  readonly revision: number;
  /** In ascending order. */
  readonly keys: ReadonlyMap<string, Present>;

  private constructor(question: ImportQuery, revision: number, keys: ReadonlyMap<string, Present>) {
    this.#question = question;
    this.revision = revision;
    this.keys = keys;
  }

  /** Reads all keys at the latest revision. */
  static async read(question: ImportQuery): Promise<SeenPrefix> {
    const { file, memory } = question;
    const listing = await listingOf(question);
    memory.addClusterKeys(listing.total, 0);
    const wanted = new Map<string, string>();
    for (const { key, value } of file.entries) wanted.set(key, value);
    const keys = new Map<string, Present>();
    await readPairs(question, listing, false, (pair) => {
      const value = wanted.get(pair.key);
      memory.addClusterKeys(0, pair.key.length);
      keys.set(pair.key, presentOf(pair, value === undefined ? undefined : Buffer.from(value, "base64")));
    });
    return new SeenPrefix(question, listing.revision, keys);
  }

  /** The conditions for which the transaction of `commit` must have room. */
  get requiredGuards(): readonly Compare[] {
    return this.#question.isStrict ? [this.#noKeyAfter(this.revision)] : [];
  }

  /** Returns the keys that were changed, added or deleted after an earlier revision. Rejects if that revision is compacted. */
  async changedSince(revision: number): Promise<string[]> {
    const named = new Set(this.#question.file.entries.map(({ key }) => key));
    return await this.#differencesFrom(await listingOf(this.#question, revision), named);
  }

  /**
   * Commits the writes in one transaction, unless the prefix has changed. No condition can say that no key of a range was
   * deleted, or ignore keys with a lease. So this compares a new list of the keys, and the conditions cover the time after it.
   */
  async commit(writes: readonly Write[]): Promise<GuardedOutcome> {
    const written = new Set(writes.map(({ key }) => key));
    for (let attempt = 1; ; attempt++) {
      const now = await listingOf(this.#question);
      const keys = await this.#differencesFrom(now, written);
      if (keys.length > 0) return { kind: "changed", keys };
      const outcome = await this.#commitWith(writes, this.#guards(now, written, attempt <= GUARDED_ATTEMPTS));
      if (outcome.kind !== "conflict") return outcome;
      // A key that is created and deleted again and again can be missing from every list.
      if (attempt > GUARDED_ATTEMPTS) return { kind: "changed", keys: [] };
    }
  }

  /** The keys in `named` count even if they have a lease. The other list is compared as it arrives, to save its memory. */
  async #differencesFrom(other: Listing, named: ReadonlySet<string>): Promise<string[]> {
    const differing: string[] = [];
    const compare = (key: string, there: Present | undefined): void => {
      const here = this.keys.get(key);
      if (here?.modRevision === there?.modRevision) return;
      if (named.has(key) || this.#counts(here) || this.#counts(there)) differing.push(key);
    };
    const ownKeys = this.keys.keys();
    let own = ownKeys.next().value;
    // etcd 3.7 returns leases only together with values.
    const keysOnly = this.#question.withLeased;
    await readPairs(this.#question, other, keysOnly, (pair) => {
      for (; own !== undefined && own <= pair.key; own = ownKeys.next().value) {
        if (own !== pair.key) compare(own, undefined);
      }
      compare(pair.key, presentOf(pair, undefined));
    });
    for (; own !== undefined; own = ownKeys.next().value) compare(own, undefined);
    return differing;
  }

  /** Locks and registrations come and go, and would otherwise prevent every write. */
  #counts(key: Present | undefined): boolean {
    return key !== undefined && (this.#question.withLeased || !key.hasLease);
  }

  #noKeyAfter(revision: number): Compare {
    const { key, rangeEnd } = this.#question.range;
    return Compare.create({ ...isStillAt(key, revision + 1), rangeEnd, result: CompareCompareResult.LESS });
  }

  /**
   * Returns conditions for the keys that are not written: the strictest ones first, and only the required ones last. The keys that
   * count must be the same `now`.
   */
  #guards(now: Listing, written: ReadonlySet<string>, coversRange: boolean): readonly (readonly Compare[])[] {
    const noNewerKey = [this.#noKeyAfter(now.revision)];
    const required = this.#question.isStrict ? noNewerKey : [];
    if (now.total > MOST_GUARDED_KEYS) return [required];
    const ofRange = coversRange ? noNewerKey : required;
    const ofKeys = [...this.keys]
      .filter(([key, present]) => !written.has(key) && this.#counts(present))
      .map(([key, { modRevision }]) => isStillAt(key, modRevision));
    return [[...ofRange, ...ofKeys], ofRange, required];
  }

  /** Uses the first conditions that fit the limits of a transaction. */
  async #commitWith(writes: readonly Write[], [guards, ...fewer]: readonly (readonly Compare[])[]): Promise<Outcome> {
    const { connection, signal } = this.#question;
    try {
      return await commit(connection, writes, signal, undefined, guards);
    } catch (error) {
      if (fewer.length === 0 || !isTooLarge(error)) throw error;
      return await this.#commitWith(writes, fewer);
    }
  }
}

/** The default is the latest revision. */
async function listingOf({ connection, range, signal }: ImportQuery, at?: number): Promise<Listing> {
  const revision = at ?? (await latestRevision(connection, [range], { signal }));
  return { revision, total: await countKeys(connection, [range], { revision, signal }) };
}

async function readPairs(
  { connection, range, signal }: ImportQuery,
  { revision, total }: Listing,
  keysOnly: boolean,
  onPair: (pair: KeyValue) => void,
): Promise<void> {
  const progress = progressLine();
  let done = 0;
  try {
    for await (const pairs of pagesOf(connection, [range], { revision, keysOnly, signal })) {
      for (const pair of pairs) onPair(pair);
      done += pairs.length;
      progress.show(done, total, "keys read");
    }
  } finally {
    progress.end();
  }
}
