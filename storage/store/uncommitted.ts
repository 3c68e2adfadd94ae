/**
 * The revisions in blocks that the table does not list: after the committed length of a segment, or in an unlisted file. A crash during
 * a flush leaves such blocks, and the log then has their entries. If the disk has lost the ends of the table and of the log, the blocks
 * are the last copy. So the store keeps them until it has their revisions again.
 */
import type { Disk } from "../disk/disk.ts";
import { writeNewFile } from "../disk/files.ts";
import { readDirectory } from "./block.ts";
import { intactBlocks } from "./remains/blocks.ts";

/** The part of a segment from this offset on. */
export interface Tail {
  readonly name: string;
  readonly offset: number;
}

export interface Uncommitted extends Tail {
  /** The highest revision in it. */
  readonly revision: number;
}

/** Returns the tails that have a revision above this one. Only reads. */
export async function findUncommitted(
  disk: Disk,
  directory: string,
  tails: readonly Tail[],
  above: number,
): Promise<Uncommitted[]> {
  const found: Uncommitted[] = [];
  for (const tail of tails) {
    let revision = above;
    for await (const block of intactBlocks(disk, `${directory}/${tail.name}`, tail.offset)) {
      readDirectory(block.directory, (main, _change, length) => {
        // The empty row of a raised revision comes from no entry, and has no data.
        if (length > 0) revision = Math.max(revision, main);
      });
    }
    if (revision > above) found.push({ ...tail, revision });
  }
  return found;
}

/** Copies the intact blocks of a tail to a new segment with the name `to`. Resolves when that is durable. */
export async function copyTail(disk: Disk, directory: string, { name, offset }: Tail, to: string): Promise<void> {
  async function* chunks(): AsyncGenerator<Buffer, void, undefined> {
    for await (const { bytes } of intactBlocks(disk, `${directory}/${name}`, offset)) yield bytes;
  }
  try {
    await writeNewFile(disk, `${directory}/${to}`, chunks());
  } catch (error) {
    // A full disk needs the space, and the tail is unchanged.
    await Promise.allSettled([disk.remove(`${directory}/${to}`)]);
    throw error;
  }
  await disk.syncDirectory(directory);
}
