import { COUNT_IS_ELSEWHERE, damaged, FREELIST_PAGE, HEADER_BYTES, readUint64 } from "./format.ts";
import type { LeafContent, Node } from "./node.ts";
import type { BoltFile } from "./page-file.ts";
import { type Bounds, childBounds, openTrees, type Root, type TreeReader, UNBOUNDED } from "./tree-reader.ts";

/** The result of checking a whole file. */
export interface BoltCheck {
  readonly pageBytes: number;
  readonly pages: number;
  readonly freePages: number;
  /** The number of rows in each bucket, by name. */
  readonly rows: ReadonlyMap<string, number>;
}

const UNSEEN = 0;
const USED = 1;
const FREE = 2;

const ID_BYTES = 8;
const IDS_PER_READ = 8192;

/**
 * Checks the structure of a whole file. It reads all pages, but not the content of large values. Keys must ascend
 * within and across pages. Each page must be used exactly once or be free, and must be within the file. Needs one byte
 * of memory per page. Rejects with a BoltError that names the first damaged page. Calls `onPage` for each page; if that
 * throws, the check ends with this error.
 */
export async function checkBolt(file: BoltFile, onPage: () => void = () => undefined): Promise<BoltCheck> {
  const trees = await openTrees(file);
  const { meta } = trees;
  const pages = new PageUse(meta.highWater);
  pages.use(0, 1, 0);
  pages.use(1, 1, 1);
  await checkTree(trees, meta.root, "buckets", pages, onPage);
  const rows = new Map<string, number>();
  for (const [name, root] of await trees.buckets()) rows.set(name, await checkTree(trees, root, "rows", pages, onPage));
  if (meta.freelist !== undefined) {
    await checkFreelist(trees, meta.freelist, pages);
    pages.checkAllSeen();
  }
  return { pageBytes: meta.pageBytes, pages: meta.highWater, freePages: meta.highWater - pages.used, rows };
}

/** Returns the number of rows in the tree. */
async function checkTree(
  trees: TreeReader,
  root: Root,
  content: LeafContent,
  pages: PageUse,
  onPage: () => void,
): Promise<number> {
  // Each page may be used only once, so the recursion ends.
  const check = async (node: Node, parent: number, bounds: Bounds): Promise<number> => {
    pages.use(node.id, node.pages, parent);
    onPage();
    if (node.kind === "leaf") return node.keys.length;
    let rows = 0;
    for (let position = 0; position < node.children.length; position++) {
      const inside = childBounds(node, position, bounds);
      rows += await check(await trees.child(node, position, inside, content), node.id, inside);
    }
    return rows;
  };
  const top = await trees.root(root, content);
  return await check(top, top.id, UNBOUNDED);
}

async function checkFreelist(trees: TreeReader, id: number, pages: PageUse): Promise<void> {
  const { flags, count, overflow } = await trees.header(id, id);
  if (flags !== FREELIST_PAGE) throw damaged(id, `should hold the free pages, and has flags ${flags}`);
  pages.use(id, overflow + 1, id);
  const pageBytes = (overflow + 1) * trees.meta.pageBytes;
  let at = HEADER_BYTES;
  let left = count;
  if (count === COUNT_IS_ELSEWHERE) {
    left = readUint64(await trees.bytes(id, at, ID_BYTES), 0);
    at += ID_BYTES;
  }
  if (at + left * ID_BYTES > pageBytes)
    throw damaged(id, `says that it lists ${left} free pages in ${pageBytes} bytes`);
  while (left > 0) {
    const ids = Math.min(left, IDS_PER_READ);
    const bytes = await trees.bytes(id, at, ids * ID_BYTES);
    for (let i = 0; i < ids; i++) pages.free(readUint64(bytes, i * ID_BYTES), id);
    at += ids * ID_BYTES;
    left -= ids;
  }
}

/** Records how each page is used. */
class PageUse {
  readonly #use: Uint8Array;
  used = 0;

  constructor(pages: number) {
    this.#use = new Uint8Array(pages);
  }

  /** Throws if one of the pages is already used. */
  use(first: number, pages: number, referredBy: number): void {
    for (let id = first; id < first + pages; id++) {
      if (this.#use[id] !== UNSEEN) throw damaged(id, `is used twice, now from page ${referredBy}`);
      this.#use[id] = USED;
    }
    this.used += pages;
  }

  free(id: number, freelist: number): void {
    switch (this.#use[id]) {
      case UNSEEN:
        this.#use[id] = FREE;
        return;
      case USED:
        throw damaged(id, `is used, and listed as free on page ${freelist}`);
      case FREE:
        throw damaged(id, `is listed as free twice, on page ${freelist}`);
      default:
        throw damaged(freelist, `lists page ${id} as free, which is not in the file`);
    }
  }

  checkAllSeen(): void {
    const lost = this.#use.indexOf(UNSEEN);
    if (lost >= 0) throw damaged(lost, "is neither used nor free");
  }
}
