/** Decides what an import writes, for `quorate apply` and for the console's page. */
import { keysText } from "../terminal/count-text.ts";
import { checkWords } from "./base64-words.ts";
import type { Entry, ImportedPair, ImportFile } from "./file-content.ts";

/** What the cluster has for a key. */
export interface Present {
  /** 0 if the key does not exist. */
  readonly modRevision: number;
  /** The key has the value that the file has. */
  readonly isSame: boolean;
  readonly isText: boolean;
  readonly hasLease: boolean;
}

export const ABSENT: Present = { modRevision: 0, isSame: false, isText: false, hasLease: false };

export interface Choices {
  /** Whether keys are written and deleted that have a lease, in the file or in the cluster. */
  readonly withLeased: boolean;
  /** Whether keys are deleted that the file lacks. */
  readonly deletes?: boolean;
}

export interface Plan {
  readonly puts: readonly (ImportedPair & { readonly modRevision: number })[];
  readonly deletions: readonly { readonly key: string; readonly modRevision: number }[];
  readonly unchanged: number;
  /** The number of keys of the file that exist already, with any value. */
  readonly inPlace: number;
  /** The keys that differ from the file, and are skipped because of a lease. */
  readonly skippedPuts: readonly string[];
  /** The number of keys that would be written or deleted only with `withLeased`. */
  readonly leased: number;
  /** The same number, or 0 with `withLeased`. */
  readonly skipped: number;
  /** The number of keys that the file lacks, and that stay because `deletes` is not set. */
  readonly kept: number;
  /** What the user should know before the import. */
  readonly warnings: readonly string[];
}

/** The default limit of a transaction is 128 operations and 1.5 MiB. */
const BATCH = { pairs: 128, characters: 700_000 };

/** `present` has the keys of the file that exist, and may have further keys. Throws if the file has text in place of base64, or no values. */
export function planImport(
  file: ImportFile,
  present: ReadonlyMap<string, Present>,
  { withLeased, deletes = false }: Choices,
): Plan {
  const { entries, incomplete, lacksValues } = file;
  const at = (key: string): Present => present.get(key) ?? ABSENT;
  const isLeased = ({ key, wasLeased }: Entry): boolean => wasLeased || at(key).hasLease;
  const different = entries.filter(({ key }) => !at(key).isSame);
  const written = different.filter((entry) => withLeased || !isLeased(entry));
  const inFile = new Set(entries.map(({ key }) => key));
  const others = [...present.keys()].filter((key) => !inFile.has(key));
  const deletable = others.filter((key) => withLeased || !at(key).hasLease);
  const leased = different.filter(isLeased).length + (deletes ? others.filter((key) => at(key).hasLease).length : 0);
  const unleased = written.filter(isLeased).length;
  if (lacksValues && written.length > 0) {
    throw new Error('The file has no values. Make it without --keys-only. For an empty value, write "value":"".');
  }
  const warnings = [
    checkWords(entries, written, (key) => at(key).isText),
    incomplete,
    unleased > 0 ? `${keysText(unleased)} will lose the lease, and never expire.` : undefined,
  ];
  return {
    puts: written.map(({ key, value }) => ({ key, value, modRevision: at(key).modRevision })),
    deletions: deletes ? deletable.map((key) => ({ key, modRevision: at(key).modRevision })) : [],
    unchanged: entries.length - different.length,
    inPlace: entries.filter(({ key }) => at(key).modRevision > 0).length,
    skippedPuts: withLeased ? [] : different.filter(isLeased).map(({ key }) => key),
    leased,
    skipped: withLeased ? 0 : leased,
    kept: deletes ? 0 : deletable.length,
    warnings: warnings.filter((warning) => warning !== undefined),
  };
}

/** Divides puts and deletions into batches that fit the default limits of a transaction. */
export function* batchesOf<Item extends { readonly key: string; readonly value: ArrayLike<unknown> | undefined }>(
  items: readonly Item[],
): Generator<readonly Item[]> {
  let batch: Item[] = [];
  let characters = 0;
  for (const item of items) {
    // A transaction names each key three times.
    const size = 4 * item.key.length + (item.value?.length ?? 0);
    if (batch.length === BATCH.pairs || (batch.length > 0 && characters + size > BATCH.characters)) {
      yield batch;
      [batch, characters] = [[], 0];
    }
    batch.push(item);
    characters += size;
  }
  if (batch.length > 0) yield batch;
}
