/** The keys of a prefix as `quorate apply` has shown them. It writes only while they stay that way. */
import { Compare, CompareCompareResult } from "../../../../proto/generated/etcdserverpb.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { commit, isTooLarge, type Outcome, type Write } from "../key-space/commit.ts";
import { pagesOf } from "../key-space/range-reader.ts";
import { countKeys, latestRevision } from "../key-space/readable.ts";
import { isStillAt } from "../keys/revisions.ts";
import { progressLine } from "../terminal/progress-line.ts";
import type { ImportFile } from "./file-content.ts";
import { presentOf } from "./import-batch.ts";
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
  readonly withLeased: boolean;
  /** The transaction must have the condition on the whole prefix, whatever that costs. */
  readonly isStrict: boolean;
  readonly signal: AbortSignal;
}

export class SeenPrefix {
  readonly #question: ImportQuery;
  readonly revision: number;
  readonly keys: ReadonlyMap<string, Present>;

  private constructor(question: ImportQuery, revision: number, keys: ReadonlyMap<string, Present>) {
    this.#question = question;
    this.revision = revision;
    this.keys = keys;
  }

  /** Reads all keys, by default at the latest revision. With `keysOnly`, the result says nothing about their values. */
  static async read(question: ImportQuery, keysOnly = false, at?: number): Promise<SeenPrefix> {
    const { connection, range, file, signal } = question;
    const wanted = new Map(keysOnly ? [] : file.entries.map(({ key, value }) => [key, value]));
    const revision = at ?? (await latestRevision(connection, [range], { signal }));
    const total = await countKeys(connection, [range], { revision, signal });
    const keys = new Map<string, Present>();
    const progress = progressLine();
    try {
      for await (const pairs of pagesOf(connection, [range], { revision, keysOnly, signal })) {
        for (const pair of pairs) {
          const value = wanted.get(pair.key);
          keys.set(pair.key, presentOf(pair, value === undefined ? undefined : Buffer.from(value, "base64")));
        }
        progress.show(keys.size, total, "keys read");
      }
    } finally {
      progress.end();
    }
    return new SeenPrefix(question, revision, keys);
  }

  /** The conditions for which the transaction of `commit` must have room. */
  get requiredGuards(): readonly Compare[] {
    return this.#question.isStrict ? [this.#noNewerKey()] : [];
  }

  /** Returns the keys that were changed, added or deleted after an earlier revision. Rejects if that revision is compacted. */
  async changedSince(revision: number): Promise<string[]> {
    const earlier = await SeenPrefix.read(this.#question, true, revision);
    return earlier.#changesUntil(this, new Set(this.#question.file.entries.map(({ key }) => key)));
  }

  /**
   * Commits the writes in one transaction, unless the prefix has changed. No condition can say that no key of a range was
   * deleted, or ignore keys with a lease. So this compares a new list of the keys, and the conditions cover the time after it.
   */
  async commit(writes: readonly Write[]): Promise<GuardedOutcome> {
    const written = new Set(writes.map(({ key }) => key));
    for (let attempt = 1; ; attempt++) {
      const now = await SeenPrefix.read(this.#question, true);
      const keys = this.#changesUntil(now, written);
      if (keys.length > 0) return { kind: "changed", keys };
      const outcome = await this.#commitWith(writes, now.#guards(written, attempt <= GUARDED_ATTEMPTS));
      if (outcome.kind !== "conflict") return outcome;
      // A key that is created and deleted again and again can be missing from every list.
      if (attempt > GUARDED_ATTEMPTS) return { kind: "changed", keys: [] };
    }
  }

  /** The keys in `named` count even if they have a lease. */
  #changesUntil(later: SeenPrefix, named: ReadonlySet<string>): string[] {
    return [...new Set([...this.keys.keys(), ...later.keys.keys()])].filter((key) => {
      const [before, after] = [this.keys.get(key), later.keys.get(key)];
      if (before?.modRevision === after?.modRevision) return false;
      return named.has(key) || this.#counts(before) || this.#counts(after);
    });
  }

  /** Locks and registrations come and go, and would otherwise prevent every write. */
  #counts(key: Present | undefined): boolean {
    return key !== undefined && (this.#question.withLeased || !key.hasLease);
  }

  #noNewerKey(): Compare {
    const { key, rangeEnd } = this.#question.range;
    return Compare.create({ ...isStillAt(key, this.revision + 1), rangeEnd, result: CompareCompareResult.LESS });
  }

  /** Returns conditions for the keys that are not written: the strictest ones first, and only the required ones last. */
  #guards(written: ReadonlySet<string>, coversRange: boolean): readonly (readonly Compare[])[] {
    const required = this.requiredGuards;
    if (this.keys.size > MOST_GUARDED_KEYS) return [required];
    const ofRange = coversRange ? [this.#noNewerKey()] : required;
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
