/** Chooses damage beyond a minority, but only in data of which another member has an intact copy. */
import { deserialize } from "node:v8";
import { blockBytesAt, directoryAt, HEADER_BYTES, isIntact, readDirectory } from "../../../storage/store/block.ts";
import type { Machine } from "../machine.ts";
import type { Random } from "../random.ts";

const STATE = "/data/member/state";

/** A member with ten copies of former data refuses to heal, and each interrupted healing may add one. */
export function willHeal({ copies }: Machine): boolean {
  return copies < 5;
}

interface Block {
  readonly path: string;
  readonly at: number;
  readonly bytes: number;
  readonly rows: readonly string[];
  /** A failed write removes the index file until the next scrub. */
  readonly isIndexed: boolean;
}

/** The blocks that the table lists, up to the first damage in each segment. */
function blocksOf({ disk }: Machine): Block[] {
  const paths = disk.paths();
  // A received state may replace the store at the next start.
  if (!paths.includes(`${STATE}/table/rows`) || paths.some((path) => path.startsWith(`${STATE}-`))) return [];
  const blocks: Block[] = [];
  for (const [key, record] of deserialize(disk.peek(`${STATE}/table/rows`).subarray(4)) as Map<string, string>) {
    if (!key.startsWith("segments/")) continue;
    const path = key.replace("segments", STATE);
    const file = disk.peek(path).subarray(0, Buffer.from(record, "latin1").readUInt32LE());
    const indexPath = path.replace(".seg", ".idx");
    const index = paths.includes(indexPath) ? disk.peek(indexPath) : Buffer.alloc(0);
    for (let at = 0; at < file.length; at += blockBytesAt(file, at)) {
      const block = file.subarray(at, at + blockBytesAt(file, at));
      if (!isIntact(block)) break;
      const rows: string[] = [];
      readDirectory(block, (main, change) => rows.push(`${main}.${change}`), directoryAt(block));
      blocks.push({ path, at, bytes: block.length, rows, isIndexed: index.includes(block.subarray(0, HEADER_BYTES)) });
    }
  }
  return blocks;
}

/** Flips a bit in a block whose rows are all intact on one of `others`. Returns the place, or undefined if there is none. */
export function flipSpareBlock(machine: Machine, others: readonly Machine[], random: Random): string | undefined {
  const elsewhere = new Set(others.flatMap(blocksOf).flatMap(({ rows }) => rows));
  const spare = blocksOf(machine).filter(({ rows, isIndexed }) => isIndexed && rows.every((row) => elsewhere.has(row)));
  if (spare.length === 0) return undefined;
  const { path, at, bytes } = random.pick(spare);
  const offset = at + random.below(bytes);
  machine.disk.flip(path, offset, random.below(8));
  return `${path}: byte ${offset}`;
}
