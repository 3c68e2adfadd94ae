/** etcdctl reads the ids of leases as hexadecimal, but its JSON has them as decimal numbers. These commands take both. */
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Session } from "../connection/session.ts";
import { CommandFailure, isRequestError, messageOf } from "../failure.ts";
import { parseInt64 } from "../terminal/go-text.ts";

/** Hexadecimal ids are printed with leading zeros, and decimal ones without. */
const DECIMAL = /^-?[1-9]\d*$/;
const ROUNDED =
  "This id looks rounded, as by jq 1.6, and may be that of another lease. Use the hexadecimal id of `lease grant`.";

/**
 * Takes an id as decimal if only that lease exists, or can exist. Asks the cluster only if the text can be both. `refusal`
 * makes the error for a text that is no id.
 */
export async function leaseIdOf(
  text: string,
  session: Session,
  refusal: (why: string) => CommandFailure,
  timeoutMs?: number,
): Promise<bigint> {
  const decimal = DECIMAL.test(text) ? BigInt(text) : undefined;
  let hex: bigint;
  try {
    hex = parseInt64(text, 16);
  } catch (error) {
    const failure = refusal(messageOf(error));
    if (decimal === undefined || decimal !== BigInt.asIntN(64, decimal)) throw failure;
    if (looksRounded(text)) throw new CommandFailure(failure.exitCode, failure.message, ROUNDED);
    return decimal;
  }
  if (decimal === undefined || decimal === hex) return hex;
  const connection = await session.connection;
  const exists = async (ID: bigint): Promise<boolean> =>
    (await connection.call(rpcs.LeaseLeaseTimeToLive, { ID }, { isRepeatable: true, timeoutMs })).grantedTTL > 0;
  try {
    return (await exists(decimal)) && !(await exists(hex)) ? decimal : hex;
  } catch (error) {
    // The request of the command decides what this user may do.
    if (isRequestError(error) && (error.reason === "userEmpty" || error.reason === "permissionDenied")) return hex;
    throw error;
  }
}

/** Whether the text is how a large double is printed. A thousand consecutive ids of etcd share one double. */
const looksRounded = (text: string): boolean => !Number.isSafeInteger(Number(text)) && String(Number(text)) === text;
