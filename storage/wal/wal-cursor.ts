import { decode } from "../../proto/codec.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import type { Entry, EntryType } from "../../raft/types.ts";
import type { Place } from "./wal-index.ts";
import { ENTRY, parseFrame } from "./wal-record.ts";
import { damaged, type Window } from "./wal-segment.ts";
import { checksum } from "./wal-tail.ts";

/** Decodes the consecutive entries from a point of the index on. The caller reads the file. */
export class EntryCursor {
  /** The position of the next record. */
  offset: number;
  /** The index of the next entry. */
  index: number;
  readonly #path: string;
  #crc: number;

  constructor(path: string, place: Place, index: number) {
    this.#path = path;
    this.offset = place.offset;
    this.#crc = place.crc;
    this.index = index;
  }

  /** Returns the next entry, or the number of bytes from `offset` on that the window must have first. Throws WalDamagedError. */
  next({ bytes, start, length, size }: Pick<Window, "bytes" | "start" | "length" | "size">): Entry | number {
    for (;;) {
      const frame = parseFrame(bytes, this.offset - start, length);
      if (frame.kind === "short" && this.offset + frame.bytes <= size) return frame.bytes;
      if (frame.kind !== "record" || checksum(bytes, frame, this.#crc) !== frame.crc) {
        throw damaged(this.#path, this.offset, undefined, `entry ${this.index} was to be read from here`);
      }
      this.#crc = frame.crc;
      this.offset = start + frame.end;
      if (frame.type !== ENTRY) continue;
      const { type, term, index, data } = decode(raftpb.Entry, bytes.subarray(frame.dataStart, frame.dataEnd));
      const entry = { type: type as EntryType, term, index, data };
      if (index !== this.index) throw this.misplaced(entry, this.index);
      this.index++;
      return entry;
    }
  }

  misplaced({ index, term }: Entry, expected: number): Error {
    return damaged(this.#path, this.offset, 0, `found entry ${index} of term ${term} in place of ${expected}`);
  }
}
