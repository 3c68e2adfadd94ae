export interface PrefixSize {
  readonly prefix: string;
  /** The row is one key, not all keys that begin with it. */
  readonly isKey: boolean;
  /** The number of rows that contain this one. */
  readonly depth: number;
  readonly keys: number;
  readonly currentBytes: number;
  /** Overwritten and deleted values, which a compaction would free. */
  readonly historyBytes: number;
  readonly oldVersions: number;
}

interface Node {
  readonly prefix: string;
  readonly isKey: boolean;
  readonly children: Map<string, Node>;
  keys: number;
  currentBytes: number;
  versions: number;
  storedBytes: number;
}

const MOST_NODES = 20_000;
const DEEPEST = 16;
/** Smaller parts get no row. */
const LEAST_SHARE = 0.005;

const nodeOf = (prefix: string, isKey: boolean): Node => ({
  prefix,
  isKey,
  children: new Map(),
  keys: 0,
  currentBytes: 0,
  versions: 0,
  storedBytes: 0,
});

const bytesOf = (node: Node): number => Math.max(node.storedBytes, node.currentBytes);
const bySize = (one: Node, other: Node): number => bytesOf(other) - bytesOf(one);

/**
 * Sums for each prefix and key. With too many of them, the smaller half is forgotten. The sums of their parents stay exact, and
 * a prefix that grows later lacks only the little that it had then.
 */
export class PrefixSizes {
  readonly #root: Node;
  readonly #separator: string;
  #count = 0;

  constructor(prefix: string, separator: string) {
    this.#root = nodeOf(prefix, false);
    this.#separator = separator;
  }

  get isEmpty(): boolean {
    return this.#root.versions === 0;
  }

  /** Any version in the store, including the current one and the mark of a deletion. */
  addStored(key: string, bytes: number): void {
    for (const node of this.#pathTo(key)) {
      node.versions++;
      node.storedBytes += bytes;
    }
  }

  addCurrent(key: string, bytes: number): void {
    for (const node of this.#pathTo(key)) {
      node.keys++;
      node.currentBytes += bytes;
    }
  }

  /** The whole, and then at most `limit` parts. A folder whose keys are all in one of its parts gets no row. */
  largest(limit: number): PrefixSize[] {
    const partsOf = (node: Node): Node[] =>
      [...node.children.values()]
        .flatMap((child) => (isSameAsPart(child) ? partsOf(child) : [child]))
        .filter((part) => bytesOf(part) >= LEAST_SHARE * bytesOf(this.#root))
        .sort(bySize);
    const all = (node: Node): Node[] => partsOf(node).flatMap((part) => [part, ...all(part)]);
    const chosen = new Set(all(this.#root).sort(bySize).slice(0, limit));
    const rows = (node: Node, depth: number): PrefixSize[] => [
      rowOf(node, depth),
      ...partsOf(node).flatMap((part) => (chosen.has(part) ? rows(part, depth + 1) : [])),
    ];
    return rows(this.#root, 0);
  }

  #pathTo(key: string): Node[] {
    if (this.#count > MOST_NODES) this.#forgetSmall();
    const path = [this.#root];
    for (let node = this.#root; node.prefix.length < key.length && path.length <= DEEPEST; ) {
      const folder = folderOf(key, node.prefix, this.#separator);
      const prefix = folder ?? key;
      let child = node.children.get(prefix);
      if (child === undefined) {
        child = nodeOf(prefix, folder === undefined);
        node.children.set(prefix, child);
        this.#count++;
      }
      path.push(child);
      node = child;
    }
    return path;
  }

  #forgetSmall(): void {
    const nodes = [this.#root];
    for (const node of nodes) for (const child of node.children.values()) nodes.push(child);
    // The sort is stable, so a parent stays before its parts.
    const kept = new Set(nodes.sort(bySize).slice(0, MOST_NODES / 2));
    for (const { children } of kept) {
      for (const [prefix, child] of children) if (!kept.has(child)) children.delete(prefix);
    }
    this.#count = kept.size;
  }
}

function isSameAsPart(node: Node): boolean {
  const [part] = node.children.values();
  return part !== undefined && node.children.size === 1 && bytesOf(part) === bytesOf(node);
}

function rowOf({ prefix, isKey, keys, currentBytes, versions, storedBytes }: Node, depth: number): PrefixSize {
  const historyBytes = Math.max(0, storedBytes - currentBytes);
  return { prefix, isKey, depth, keys, currentBytes, historyBytes, oldVersions: Math.max(0, versions - keys) };
}

/** Returns the folder directly below `prefix` that contains the key, if there is one. */
export function folderOf(key: string, prefix: string, separator: string): string | undefined {
  const at = separator === "" ? -1 : key.indexOf(separator, prefix.length);
  return at < 0 ? undefined : key.slice(0, at + separator.length);
}
