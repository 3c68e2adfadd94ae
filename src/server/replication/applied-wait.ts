import { errors } from "../../api/errors.ts";
import type { Env } from "../../platform/env.ts";
import type { Scope } from "./scope.ts";

export const APPLY_WAIT_MS = 1_000;
export const APPLY_POLL_MS = 10;

/** Resolves when the state machine has applied `index`. Rejects after a second (L-13). */
export async function waitUntilApplied(
  { env, scope }: { readonly env: Env; readonly scope: Scope },
  index: number,
  appliedIndex: () => number,
): Promise<void> {
  const end = env.now() + APPLY_WAIT_MS;
  while (appliedIndex() < index) {
    if (env.now() >= end) throw errors.timeoutWaitApplied;
    await scope.sleepOrThrow(APPLY_POLL_MS);
  }
}
