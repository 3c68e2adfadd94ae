import type { Integrity } from "../backend.ts";
import type { Disk } from "../disk/disk.ts";
import { closing } from "../disk/files.ts";
import { isRevisionKey, mainOf } from "../schema.ts";
import { DamageError } from "./errors.ts";
import { changeOf, RowIndex } from "./row-index.ts";
import { SegmentFile } from "./segment-file.ts";

/**
 * The segments of a store that cannot be opened. Without its table it is unknown which rows count. But each intact block has
 * revisions of committed entries, and they may be the last copies.
 */
export class LooseSegments implements Pick<Integrity, "copyOf"> {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #segments: { readonly index: RowIndex; readonly file: SegmentFile }[] = [];
  /** The files are read when the first row is wanted. */
  #opening: Promise<void> | undefined;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  async copyOf(key: string): Promise<Uint8Array | undefined> {
    this.#opening ??= this.#open();
    await this.#opening;
    for (const { index, file } of isRevisionKey(key) ? this.#segments : []) {
      const row = file.rows === 0 ? -1 : index.find(mainOf(key), changeOf(key));
      const values = row >= 0 && row < file.rows ? await file.values([row]).catch(unlessDamage) : undefined;
      if (values !== undefined) return values[0];
    }
    return undefined;
  }

  async #open(): Promise<void> {
    const [disk, directory] = [this.#disk, this.#directory];
    for (const name of await disk.list(directory)) {
      const opened = name.endsWith(".seg") ? await disk.open(`${directory}/${name}`) : undefined;
      if (opened === undefined) continue;
      const index = new RowIndex();
      const file = new SegmentFile({ disk, directory, blockBytes: 0, writeBytes: 0, minSaving: 1 }, name, index);
      this.#segments.push({ index, file });
      // The checksum of the file is unknown, and a crash may have torn its end. The blocks before an error can be read.
      await file.open(await closing(opened, () => opened.size()), 0).catch(unlessDamage);
    }
  }

  async close(): Promise<void> {
    this.#opening ??= Promise.resolve();
    await Promise.allSettled([this.#opening]);
    await Promise.all(this.#segments.splice(0).map(({ file }) => file.close()));
  }
}

function unlessDamage(error: unknown): undefined {
  if (!(error instanceof DamageError)) throw error;
  return undefined;
}
