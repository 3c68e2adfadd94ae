/** The program of the threads that hash passwords. */
import { getPriority, platform, setPriority } from "node:os";
import { parentPort } from "node:worker_threads";
import { hashPassword, loadBcrypt, matchesHash } from "./bcrypt.ts";

export type PasswordTask =
  | { readonly kind: "hash"; readonly password: string; readonly cost: number }
  | { readonly kind: "compare"; readonly password: string; readonly hash: string };

/**
 * As a `nice` value. A thread of normal priority delays the member during a flood of logins. At 10, a single login takes
 * seconds while other programs use all processor cores, and etcdctl gives up after two.
 */
const PRIORITY = 5;
// Only on Linux is this the priority of the thread. Elsewhere it would be that of the whole member.
if (platform() === "linux") setPriority(Math.max(getPriority(), PRIORITY));

// The first result tells passwords.ts that the module is loaded, even if that task does not need it.
loadBcrypt();
parentPort?.on("message", (task: PasswordTask) => parentPort?.postMessage(resultOf(task)));

function resultOf(task: PasswordTask): string | boolean {
  return task.kind === "hash" ? hashPassword(task.password, task.cost) : matchesHash(task.password, task.hash);
}
