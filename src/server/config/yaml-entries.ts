/** Reads YAML by the rules of etcd's parser, where they differ from the standard. */
import { type Document, isAlias, isMap, isScalar, isSeq, parseAllDocuments, Scalar, type YAMLMap } from "yaml";

/** A list has only scalars. An absent value is an empty list. */
export type Value = { readonly scalars: readonly Scalar[] } | { readonly entries: readonly Entry[] };

export interface Entry {
  readonly key: string;
  readonly value: Value;
  /** Set if the entry does not count, although its author may expect that. */
  readonly replacedBy?: "a later key with the same name" | "the merge key (<<) after it";
}

/** Also ends a line in YAML, but the library does not know it. */
const LONE_RETURN = /\r(?!\n)/g;
/** Aliases can contain themselves, or multiply a small file. */
const MAX_DEPTH = 32;
const MAX_VALUES = 20_000;

/** Returns the content of each document. Throws if the first one is invalid: etcd does not look at the others. */
export function readYaml(text: string): Value[] {
  const documents = parseAllDocuments(text.replace(LONE_RETURN, "\n"), { uniqueKeys: false, merge: false });
  const error = documents[0]?.errors[0];
  if (error !== undefined) throw error;
  return documents.map((document, at) => new Resolver(document, at === 0).valueIn(document.contents, 0));
}

class Resolver {
  readonly #document: Document;
  readonly #isStrict: boolean;
  #values = 0;

  constructor(document: Document, isStrict: boolean) {
    this.#document = document;
    this.#isStrict = isStrict;
  }

  valueIn(given: unknown, depth: number): Value {
    if (depth > MAX_DEPTH || ++this.#values > MAX_VALUES) {
      throw new Error("it is too large or nested too deeply, or an alias contains itself");
    }
    const node = isAlias(given) ? given.resolve(this.#document) : given;
    if (isAlias(given) && node === undefined) this.#refuse(`the alias *${given.source} has no anchor before it`);
    if (isMap(node)) return { entries: this.#entriesOf(node, depth + 1) };
    if (!isSeq(node)) return { scalars: isScalar(node) && node.value !== null ? [node] : [] };
    const items = node.items.map((item) => this.valueIn(item, depth + 1));
    if (items.every((item) => "scalars" in item)) return { scalars: items.flatMap(({ scalars }) => scalars) };
    return { entries: items.map((value, at) => ({ key: `item ${at + 1}`, value })) };
  }

  /** The last value of a key counts, also if it is a merged one. */
  #entriesOf(map: YAMLMap, depth: number): Entry[] {
    const counting = new Map<string, Entry>();
    const replaced: Entry[] = [];
    const written = new Set<string>();
    for (const pair of map.items) {
      const key = isScalar(pair.key) ? (pair.key.source ?? "") : String(pair.key);
      const isMerge = key === "<<" && isScalar(pair.key) && pair.key.type === Scalar.PLAIN;
      const entries = isMerge ? this.#merged(pair.value, depth) : [{ key, value: this.valueIn(pair.value, depth) }];
      for (const entry of entries) {
        const former = written.delete(entry.key) ? counting.get(entry.key) : undefined;
        const replacedBy = isMerge ? "the merge key (<<) after it" : "a later key with the same name";
        if (former !== undefined) replaced.push({ ...former, replacedBy });
        counting.set(entry.key, entry);
      }
      written.add(key);
    }
    return [...replaced, ...counting.values()];
  }

  /** Of several maps, the first one has precedence. */
  #merged(node: unknown, depth: number): Entry[] {
    return (isSeq(node) ? node.items.toReversed() : [node]).flatMap((item) => {
      const value = this.valueIn(item, depth);
      if ("entries" in value) return value.entries.filter(({ replacedBy }) => replacedBy === undefined);
      this.#refuse("the value of a merge key (<<) must be a map or a list of maps");
      return [];
    });
  }

  #refuse(why: string): void {
    if (this.#isStrict) throw new Error(why);
  }
}
