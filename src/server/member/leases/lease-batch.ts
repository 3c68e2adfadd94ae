/**
 * The request with which a follower forwards many calls of one kind. Its body has the id of each lease. All numbers are signed and
 * big-endian, and have 8 bytes. For each id, the response has:
 * - to renewals: the time-to-live in seconds, 0 for an unknown lease, or ASK_AGAIN.
 * - to questions for the time: the granted seconds, 0 or ASK_AGAIN in the same way, and then the remaining seconds.
 */
import { DecodeError } from "../../../../proto/codec.ts";

/** Half of what fits into `handlerBodyBytes` (src/server/peer/limits.ts). */
export const LEASES_PER_BATCH = 4_096;
/** The leader must apply an entry about this lease first. The other calls of the batch do not wait for that. */
export const ASK_AGAIN = -1;

export interface LeaseTime {
  readonly remainingSeconds: number;
  readonly grantedSeconds: number;
  /** In ascending order. */
  readonly keys: readonly string[];
  /** The leader's commit index when it answered a batch, if it has told that. */
  readonly commitIndex?: number | undefined;
}

export type TimeAnswer = LeaseTime | "unknown lease";
export type BatchOutcome<Answer> = Answer | typeof ASK_AGAIN;

const NUMBER_BYTES = 8;

export function encodeBatch(numbers: readonly (bigint | number)[]): Buffer {
  const body = Buffer.allocUnsafe(NUMBER_BYTES * numbers.length);
  let offset = 0;
  for (const number of numbers) offset = body.writeBigInt64BE(BigInt(number), offset);
  return body;
}

export function decodeBatch(body: Buffer): bigint[] {
  if (body.length % NUMBER_BYTES !== 0) throw new DecodeError("a batch of leases ends within a number");
  const numbers: bigint[] = [];
  for (let offset = 0; offset < body.length; offset += NUMBER_BYTES) numbers.push(body.readBigInt64BE(offset));
  return numbers;
}

/** Decodes the response to a batch. */
export function decodeOutcomes(body: Buffer): number[] {
  const outcomes = decodeBatch(body).map(Number);
  if (outcomes.every((outcome) => Number.isSafeInteger(outcome) && outcome >= ASK_AGAIN)) return outcomes;
  throw new DecodeError("a lease has an invalid time-to-live");
}

export function encodeTimes(times: readonly BatchOutcome<TimeAnswer>[]): Buffer {
  return encodeBatch(
    times.flatMap((time) => {
      if (time === ASK_AGAIN) return [ASK_AGAIN, 0];
      return time === "unknown lease" ? [0, 0] : [time.grantedSeconds, time.remainingSeconds];
    }),
  );
}

export function decodeTimes(body: Buffer, commitIndex?: number): BatchOutcome<TimeAnswer>[] {
  const numbers = decodeOutcomes(body);
  const times: BatchOutcome<TimeAnswer>[] = [];
  for (let at = 0; at < numbers.length; at += 2) {
    const [grantedSeconds, remainingSeconds] = [numbers[at] as number, numbers[at + 1] ?? -1];
    if (remainingSeconds < 0) throw new DecodeError("a lease has no remaining time");
    if (grantedSeconds === ASK_AGAIN) times.push(ASK_AGAIN);
    else
      times.push(grantedSeconds === 0 ? "unknown lease" : { remainingSeconds, grantedSeconds, keys: [], commitIndex });
  }
  return times;
}
