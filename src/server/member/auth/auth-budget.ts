import { ApiError, errors } from "../../../api/errors.ts";
import { mib } from "../../../platform/process/heap-limit.ts";
import type { Command } from "../../state/command.ts";
import { heapBytes } from "../../state/commands/lookup.ts";
import type { Auth } from "../../state/machine.ts";
import type { MemoryQuota } from "../upkeep/memory-quota.ts";

/** Users and roles may grow to this size while keys fill the quota, so that the operator of a full cluster can add a user. */
const RESERVED_BYTES = 1 << 20;
/** A bcrypt hash in base64. */
const HASH_LENGTH = 80;

/**
 * Throws an ApiError if the command adds to the users or roles, and the memory quota has no room for that. The alarm NOSPACE
 * cannot refuse such a command, because etcd applies it. `pendingBytes` is the heap that this member's proposals will take.
 */
export function checkAuthBudget(command: Command, auth: Auth, memory: MemoryQuota, pendingBytes: number): void {
  const { authUserAdd, authUserGrantRole, authRoleAdd, authRoleGrantPermission, authUserChangePassword } = command;
  // An ordinary password can always be changed.
  const hasLongHash = (authUserChangePassword?.hashedPassword.length ?? 0) > HASH_LENGTH;
  if (!(authUserAdd ?? authUserGrantRole ?? authRoleAdd ?? authRoleGrantPermission ?? hasLongHash)) return;
  if (memory.hasRoom || auth.heapBytes + pendingBytes + heapBytes(command) < RESERVED_BYTES) return;
  if (memory.isWithin) throw errors.tooManyRequests;
  throw new ApiError(
    errors.noSpace.code,
    `etcdserver: users and roles, which count like keys, take ${mib(auth.heapBytes)} MiB and cannot grow: ${memory.explanation}`,
  );
}
