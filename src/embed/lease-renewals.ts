import type { Env, Timer } from "../platform/env.ts";
import type { Member } from "../server/member/member.ts";

/** A third of the shortest time-to-live. */
const CHECK_MS = 333;

/**
 * Renews leases at the leader while the clock jumps, which leaves their clients no time for that. `holderOf` returns
 * undefined for a lease that must not be renewed. `cancel` renews them for the last time.
 */
export function renewWhileMoving(
  clock: Env,
  members: readonly Member[],
  holderOf: (id: bigint) => { renewed(): void } | undefined,
): Timer {
  /** When each lease that was checked is due again, by `clock`. */
  const dueAt = new Map<bigint, number>();
  const renewDue = (): void => {
    const now = clock.now();
    const leases = members[0]?.server.state.leases;
    for (const id of leases?.unsortedIds() ?? []) {
      if (now < (dueAt.get(id) ?? 0)) continue;
      dueAt.set(id, now + CHECK_MS * (leases?.get(id)?.ttlSeconds ?? 0));
      const holder = holderOf(id);
      if (holder !== undefined && members.some((member) => member.extendLease(id))) holder.renewed();
    }
  };
  let timer: Timer;
  const check = (): void => {
    renewDue();
    timer = clock.setTimer(check, CHECK_MS);
  };
  check();
  return {
    cancel() {
      timer.cancel();
      dueAt.clear();
      renewDue();
    },
  };
}
