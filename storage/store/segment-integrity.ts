import type { Integrity, LostBlock } from "../backend.ts";
import { isRevisionKey, mainOf } from "../schema.ts";
import { DamageError } from "./errors.ts";
import { changeOf } from "./row-index.ts";
import type { Segment } from "./segment.ts";
import type { SegmentSet } from "./segment-set.ts";

/** Finds the damaged blocks of all segments, and exchanges their rows with other stores. */
export class SegmentIntegrity implements Integrity {
  onDamage: Integrity["onDamage"];
  readonly #files: SegmentSet;

  constructor(files: SegmentSet) {
    this.#files = files;
  }

  get damage(): string[] {
    return this.#files.segments.all.flatMap(({ file }) => [...file.damage.values()]);
  }

  lost(): LostBlock[] {
    return this.#files.segments.all.flatMap((segment) => segment.lostBlocks());
  }

  keepUncommitted(above: number): Promise<number | undefined> {
    return this.#files.keepUncommitted(above);
  }

  async *scrub(onError: (error: unknown) => void): AsyncGenerator<number, void, undefined> {
    const { all } = this.#files.segments;
    for (const segment of [...all]) {
      const end = segment.file.bytes;
      // A segment that was rewritten meanwhile must not keep its space until the next step.
      for (let at = 0; at < end && all.includes(segment); ) {
        const bytes = await this.#using(segment, () => segment.file.scrub(at)).catch(onError);
        if (bytes === undefined) break;
        at += bytes;
        yield bytes;
      }
    }
  }

  async copyOf(key: string): Promise<Uint8Array | undefined> {
    if (!isRevisionKey(key)) return undefined;
    const { segments } = this.#files;
    const segment = segments.findEvenIfDropped(mainOf(key), changeOf(key));
    const row = segments.foundRow;
    try {
      return segment && (await this.#using(segment, () => segment.values([row])))[0];
    } catch (error) {
      if (error instanceof DamageError) return undefined;
      throw error;
    }
  }

  async #using<T>(segment: Segment, read: () => Promise<T>): Promise<T> {
    this.#files.retain([segment]);
    return await read().finally(() => this.#files.release([segment]));
  }
}
