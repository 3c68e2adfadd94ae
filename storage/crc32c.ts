import { nativeModule } from "./native-module.ts";

/**
 * Computes CRC-32C (Castagnoli, reflected 0x82f63b78): with instructions of the processor if there are many bytes, and with
 * tables, in steps of 16 bytes, if there are few or there is no native module for the system.
 *
 * The result of a call is also the seed for the bytes that follow: crc32c(b, crc32c(a)) = crc32c(a + b). `length`
 * limits the computation to the first bytes.
 */
const native = loadNative();
/** For fewer bytes, the tables are faster than a call of the native module. */
const NATIVE_FROM_BYTES = 128;
const POLYNOMIAL = 0x82f63b78 | 0;
const ONE = 1 << 31;
const TABLES = makeTables();
/** For each of the four bytes of a length and each of its values: the factor by which so many further bytes change a checksum. */
const SHIFTS = makeShifts();
/** The index of the table entry with this top byte. Each top byte occurs exactly once, so a step can be reversed. */
const BY_TOP_BYTE = makeInverse();

export function crc32c(bytes: Uint8Array, seed = 0, length = bytes.length): number {
  if (length >= NATIVE_FROM_BYTES && native !== undefined) {
    return native(length === bytes.length ? bytes : bytes.subarray(0, length), seed);
  }
  return crc32cByTables(bytes, seed, length);
}

/** Returns undefined on a system for which the package has no module. */
function loadNative(): ((bytes: Uint8Array, seed: number) => number) | undefined {
  try {
    return nativeModule<typeof import("@node-rs/crc32")>("@node-rs/crc32").crc32c;
  } catch {
    return undefined;
  }
}

export function crc32cByTables(bytes: Uint8Array, seed = 0, length = bytes.length): number {
  const t = TABLES;
  const blocksEnd = length - 15;
  let crc = ~seed;
  let at = 0;
  while (at < blocksEnd) {
    const a =
      crc ^
      ((bytes[at] as number) |
        ((bytes[at + 1] as number) << 8) |
        ((bytes[at + 2] as number) << 16) |
        ((bytes[at + 3] as number) << 24));
    crc =
      (t[3840 | (a & 0xff)] as number) ^
      (t[3584 | ((a >>> 8) & 0xff)] as number) ^
      (t[3328 | ((a >>> 16) & 0xff)] as number) ^
      (t[3072 | (a >>> 24)] as number) ^
      (t[2816 | (bytes[at + 4] as number)] as number) ^
      (t[2560 | (bytes[at + 5] as number)] as number) ^
      (t[2304 | (bytes[at + 6] as number)] as number) ^
      (t[2048 | (bytes[at + 7] as number)] as number) ^
      (t[1792 | (bytes[at + 8] as number)] as number) ^
      (t[1536 | (bytes[at + 9] as number)] as number) ^
      (t[1280 | (bytes[at + 10] as number)] as number) ^
      (t[1024 | (bytes[at + 11] as number)] as number) ^
      (t[768 | (bytes[at + 12] as number)] as number) ^
      (t[512 | (bytes[at + 13] as number)] as number) ^
      (t[256 | (bytes[at + 14] as number)] as number) ^
      (t[bytes[at + 15] as number] as number);
    at += 16;
  }
  while (at < length) crc = (t[(crc ^ (bytes[at++] as number)) & 0xff] as number) ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** Returns crc32c(bytes, seed) without the bytes, from their `length` and `checksum` = crc32c(bytes). */
export function crc32cJoined(seed: number, checksum: number, length: number): number {
  let shifted = seed;
  for (let table = 0, rest = length; rest > 0; table += 256, rest >>>= 8) {
    if ((rest & 0xff) !== 0) shifted = product(shifted, SHIFTS[table | (rest & 0xff)] as number);
  }
  return (shifted ^ checksum) >>> 0;
}

/**
 * Returns crc32c of the bytes from `from` to `to` - 1, given the `checksum` of all bytes from `start` on. It reads only the others,
 * which should be few.
 */
export function crc32cOfPart(bytes: Uint8Array, checksum: number, from: number, to: number, start = 0): number {
  let crc = ~checksum;
  for (let at = bytes.length - 1; at >= to; at--) {
    const low = BY_TOP_BYTE[crc >>> 24] as number;
    crc = ((crc ^ (TABLES[low] as number)) << 8) | (low ^ (bytes[at] as number));
  }
  let head = ~0;
  for (let at = start; at < from; at++) head = (TABLES[(head ^ (bytes[at] as number)) & 0xff] as number) ^ (head >>> 8);
  return crc32cJoined(~head, ~crc, to - from);
}

/** Multiplies two polynomials modulo that of the checksum. The highest bit is the constant term. */
function product(a: number, b: number): number {
  let result = 0;
  for (let rest = a | 0, term = b | 0; rest !== 0; rest <<= 1, term = (term >>> 1) ^ (-(term & 1) & POLYNOMIAL)) {
    result ^= (rest >> 31) & term;
  }
  return result;
}

function makeShifts(): Int32Array {
  const shifts = new Int32Array(4 * 256);
  for (let at = 0, step = ONE >>> 8, power = ONE; at < shifts.length; at++) {
    if (at > 0 && at % 256 === 0) [step, power] = [power, ONE];
    shifts[at] = power;
    power = product(power, step);
  }
  return shifts;
}

/**
 * Finds a single changed byte among `length` bytes that turns the checksum `expected` into `actual`. Returns its
 * distance from the end (1 is the last byte) and the value to XOR it with. By chance, such a byte also exists for about
 * length * 255 / 2^32 of all pairs of checksums.
 *
 * A difference d before a byte becomes table[d & 0xff] ^ (d >>> 8) after it, for any value of the byte. So the
 * difference at the end can be traced back to the position where it affects a single byte.
 */
export function oneByteApart(
  expected: number,
  actual: number,
  length: number,
): { readonly fromEnd: number; readonly xor: number } | undefined {
  let difference = (expected ^ actual) >>> 0;
  if (difference === 0) return undefined;
  for (let fromEnd = 1; fromEnd <= length; fromEnd++) {
    const low = BY_TOP_BYTE[difference >>> 24] as number;
    difference = (((difference ^ (TABLES[low] as number)) << 8) | low) >>> 0;
    if (difference < 0x100) return { fromEnd, xor: difference };
  }
  return undefined;
}

function makeTables(): Int32Array {
  const tables = new Int32Array(16 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0);
    tables[byte] = crc;
  }
  for (let at = 256; at < tables.length; at++) {
    const before = tables[at - 256] as number;
    tables[at] = (before >>> 8) ^ (tables[before & 0xff] as number);
  }
  return tables;
}

function makeInverse(): Uint8Array {
  const inverse = new Uint8Array(256);
  for (let byte = 0; byte < 256; byte++) inverse[(TABLES[byte] as number) >>> 24] = byte;
  return inverse;
}
