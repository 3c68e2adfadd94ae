import type { Integrity, LostBlock } from "../../../../storage/backend.ts";

/** Returns the rows that each member has of these keys of the bucket `key`. */
export type FetchRows = (keys: readonly string[]) => Promise<readonly ReadonlyMap<string, Uint8Array>[]>;

/** The rows stay in memory until their segments are rewritten. A store that has lost more is replaced. */
const MAX_LOST_BYTES = 64 << 20;
/** A request ends with the block that reaches one of these. */
const BATCH = { keys: 1_000, bytes: 1 << 20 };

/**
 * Gives a store the rows of its damaged blocks, as far as other members have them. `compact` then writes them to the disk. Returns
 * the reason for any blocks that stay lost.
 */
export async function fetchLostRows(integrity: Integrity, fetch: FetchRows): Promise<string> {
  const lost = integrity.lost();
  if (lost.reduce((sum, { bytes }) => sum + bytes, 0) > MAX_LOST_BYTES) {
    return `more than ${MAX_LOST_BYTES >> 20} MiB are lost, so this member needs the whole store of another one`;
  }
  for (const blocks of batchesOf(lost)) {
    const answers = await fetch(blocks.flatMap(({ keys }) => keys));
    if (answers.length === 0) break;
    for (const block of blocks) supply(block, answers);
  }
  return "no member has given the damaged revisions";
}

/** The blocks of members begin at different rows, so one block may need several answers. Each is tried first, because one may be wrong. */
function supply(block: LostBlock, answers: Awaited<ReturnType<FetchRows>>): void {
  const { keys } = block;
  for (const preferred of answers) {
    const values = keys.map((key) => [preferred, ...answers].find((rows) => rows.has(key))?.get(key));
    if (!values.every((value) => value !== undefined) || block.supply(values)) return;
  }
}

function* batchesOf(lost: readonly LostBlock[]): Generator<readonly LostBlock[]> {
  for (let from = 0, to = 0; from < lost.length; from = to) {
    for (let keys = 0, bytes = 0; to < lost.length && keys < BATCH.keys && bytes < BATCH.bytes; to++) {
      keys += (lost[to] as LostBlock).keys.length;
      bytes += (lost[to] as LostBlock).bytes;
    }
    yield lost.slice(from, to);
  }
}
