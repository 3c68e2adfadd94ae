/**
 * The request with which a follower forwards many renewals. Its body has a signed number of 8 bytes for each lease, the id. The
 * response has such a number for each id: the time-to-live in seconds, 0 for an unknown lease, or ASK_AGAIN. Both are big-endian.
 */
import { DecodeError } from "../../../../proto/codec.ts";

/** Half of what fits into `handlerBodyBytes` (src/server/peer/limits.ts). */
export const RENEWALS_PER_BATCH = 4_096;
/** The leader must apply an entry about this lease first. The other renewals of the batch do not wait for that. */
export const ASK_AGAIN = -1;

const NUMBER_BYTES = 8;

export function encodeBatch(numbers: readonly (bigint | number)[]): Buffer {
  const body = Buffer.allocUnsafe(NUMBER_BYTES * numbers.length);
  let offset = 0;
  for (const number of numbers) offset = body.writeBigInt64BE(BigInt(number), offset);
  return body;
}

export function decodeBatch(body: Buffer): bigint[] {
  if (body.length % NUMBER_BYTES !== 0) throw new DecodeError("a batch of renewals ends within a number");
  const numbers: bigint[] = [];
  for (let offset = 0; offset < body.length; offset += NUMBER_BYTES) numbers.push(body.readBigInt64BE(offset));
  return numbers;
}

/** Decodes the response to a batch. */
export function decodeOutcomes(body: Buffer): number[] {
  const outcomes = decodeBatch(body).map(Number);
  if (outcomes.every((outcome) => Number.isSafeInteger(outcome) && outcome >= ASK_AGAIN)) return outcomes;
  throw new DecodeError("a renewal has an invalid time-to-live");
}
