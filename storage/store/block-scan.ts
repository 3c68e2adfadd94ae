/** Finds the blocks in a segment file that is not indexed yet. */
import { blockBytesAt, HEADER_BYTES, isIntact } from "./block.ts";
import { DamageError } from "./errors.ts";

export const SCAN_BYTES = 1 << 20;

export interface BlockScan {
  readonly name: string;
  /** Gets each byte once, in their order. `into` stays unchanged until the next call has returned. Resolves with undefined after an I/O error. */
  readonly read: (into: Buffer, position: number) => Promise<number | undefined>;
  readonly onBlock: (block: Buffer) => void;
  /** Called after `onBlock` with all blocks of one read. */
  readonly onBlocks?: (blocks: Buffer) => Promise<void>;
}

export const missingError = (name: string): DamageError => new DamageError(`${name}: the file is missing`);

export const invalidError = (name: string, offset: number): DamageError =>
  new DamageError(`${name} has an invalid block at offset ${offset}`);

export const unreadableError = (name: string, offset: number): DamageError =>
  new DamageError(`${name} cannot be read at offset ${offset}: the disk reports an I/O error`);

export const checksumError = (name: string, offset: number): DamageError =>
  new DamageError(`${name} has a wrong checksum at offset ${offset}`);

/** Visits the blocks from one offset to another. Each is valid only during the callbacks. Rejects with DamageError at the first that is not intact. */
export async function scanBlocks(
  { name, read, onBlock, onBlocks }: BlockScan,
  from: number,
  to: number,
): Promise<void> {
  let [memory, other] = [Buffer.alloc(0), Buffer.alloc(0)];
  let kept = memory;
  for (let offset = from, size = Math.min(SCAN_BYTES, to - from); offset < to; ) {
    [memory, other] = [other.length < size ? Buffer.allocUnsafeSlow(size) : other, memory];
    const wanted = memory.subarray(0, to - offset);
    const added = await read(wanted.subarray(kept.copy(wanted)), offset + kept.length);
    if (added === undefined) throw unreadableError(name, offset);
    const end = offset + kept.length + added;
    if (end < offset + wanted.length) throw new DamageError(`${name} ends at offset ${end}, not ${to}`);
    let at = 0;
    while (at + HEADER_BYTES <= wanted.length && at + blockBytesAt(wanted, at) <= wanted.length) {
      const block = wanted.subarray(at, at + blockBytesAt(wanted, at));
      if (!isIntact(block)) throw checksumError(name, offset + at);
      onBlock(block);
      at += block.length;
    }
    if (at === 0) {
      size = wanted.length < HEADER_BYTES ? Number.POSITIVE_INFINITY : blockBytesAt(wanted, 0);
      if (size > to - offset) throw checksumError(name, offset);
    } else await onBlocks?.(wanted.subarray(0, at));
    kept = wanted.subarray(at);
    offset += at;
  }
}
