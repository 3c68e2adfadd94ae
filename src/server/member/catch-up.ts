import { type CallLimits, limitsOf } from "../../api/call-limits.ts";
import { ApiError } from "../../api/errors.ts";

/**
 * Resolves when the barrier has succeeded, was refused, or has reached `deadline`. The read then gets its result or its error from
 * the member's own state, because a serializable read needs no leader. Rejects if the caller has gone.
 */
export async function catchUp(
  readBarrier: (limits: CallLimits) => Promise<void>,
  { signal }: CallLimits,
  deadline: number,
): Promise<void> {
  try {
    await readBarrier(limitsOf(signal, deadline));
  } catch (thrown) {
    if (!(thrown instanceof ApiError) || signal.aborted) throw thrown;
  }
}
