/** Computes the requests that turn one policy into another, in an order that is safe to interrupt. */
import { type Permission, PermissionType } from "../../../../../proto/generated/authpb.ts";
import { byRange, type Policy, ROOT } from "./policy.ts";
import type { PolicyFile } from "./read-file.ts";

export type Step =
  | { readonly kind: "addRole" | "deleteRole"; readonly role: string }
  | { readonly kind: "addUser" | "deleteUser"; readonly user: string }
  | { readonly kind: "grantRole" | "revokeRole"; readonly user: string; readonly role: string }
  | { readonly kind: "grant" | "narrow" | "revoke"; readonly role: string; readonly perm: Permission };

/** Returns the policy that the cluster has after the file is applied. Throws if the file does not fit the cluster. */
export function targetOf(now: Policy, file: PolicyFile, deletes: boolean): Policy {
  const stays = ([name]: readonly [string, unknown]): boolean => !deletes || name === ROOT;
  const roles = new Map([...[...now.roles].filter(stays), ...file.roles]);
  const users = new Map([...now.users].filter(stays));
  // The user root stays even if the file lacks it, but not its roles that are deleted.
  for (const [name, held] of users)
    users.set(
      name,
      held.filter((role) => role === ROOT || roles.has(role)),
    );
  for (const [name, user] of file.users) {
    const unknown = user.roles.find((role) => role.name !== ROOT && !roles.has(role.name));
    if (unknown !== undefined)
      throw new Error(
        `Line ${unknown.line} has the unknown role ${JSON.stringify(unknown.name)}. Add it below "roles:".`,
      );
    const held = [...new Set(user.roles.map((role) => role.name))];
    if (name === ROOT && isAdministrator(now, ROOT) && !held.includes(ROOT))
      throw new Error(`Line ${user.line} would lock out the user root. Add root to its roles.`);
    // The role works without a record, but `user get --detail` needs one.
    if (held.includes(ROOT) && !isAdministrator(now, name)) roles.set(ROOT, []);
    users.set(name, held);
  }
  return { roles, users };
}

const isAdministrator = ({ users }: Policy, user: string): boolean => users.get(user)?.includes(ROOT) === true;

/** Whether the step takes the role root from a user. */
export const demotes = (now: Policy, step: Step): step is Step & { readonly user: string } =>
  step.kind === "deleteUser" ? isAdministrator(now, step.user) : step.kind === "revokeRole" && step.role === ROOT;

/**
 * After each step, a user may do only what `now` or `target` allows that user. The order is:
 * 1. Additions that cannot combine with anything that goes away. So a renamed role or a wider prefix causes no outage.
 * 2. Removals.
 * 3. The other additions: permissions of a role that has lost a user, and users of a role that has lost a permission.
 * 4. Removals of administrators, who may do everything until then. The caller is the last, so that it can finish.
 */
export function stepsBetween(now: Policy, target: Policy, caller: string | undefined): Step[] {
  const [early, removals, late]: [Step[], Step[], Step[]] = [[], [], []];
  const [losesUser, losesPermission] = [new Set<string>(), new Set<string>()];
  for (const [user, held] of now.users) {
    const kept = target.users.get(user);
    if (kept === undefined) removals.push({ kind: "deleteUser", user });
    for (const role of held.filter((each) => !kept?.includes(each))) {
      losesUser.add(role);
      if (kept !== undefined) removals.push({ kind: "revokeRole", user, role });
    }
  }
  for (const [role, permissions] of target.roles) {
    if (!now.roles.has(role)) early.push({ kind: "addRole", role });
    if (role === ROOT) continue;
    const stored = now.roles.get(role) ?? [];
    const [before, after] = [byRange(stored), byRange(permissions)];
    const additions = losesUser.has(role) ? late : early;
    for (const [id, perm] of after) {
      const type = before.get(id)?.permType;
      if (type === undefined || (type !== perm.permType && perm.permType === PermissionType.READWRITE))
        additions.push({ kind: "grant", role, perm });
    }
    for (const [id, old] of before) {
      const perm = after.get(id);
      if (perm?.permType === old.permType || perm?.permType === PermissionType.READWRITE) continue;
      losesPermission.add(role);
      // A grant replaces a permission only if no other one has the same start. Otherwise it may add a second one.
      const isAlone = [stored, permissions].every((all) => all.filter(({ key }) => key === old.key).length === 1);
      if (perm !== undefined && isAlone && old.permType === PermissionType.READWRITE) {
        removals.push({ kind: "narrow", role, perm });
      } else {
        removals.push({ kind: "revoke", role, perm: old });
        if (perm !== undefined) late.push({ kind: "grant", role, perm });
      }
    }
  }
  for (const [user, held] of target.users) {
    if (!now.users.has(user)) early.push({ kind: "addUser", user });
    for (const role of held.filter((each) => !now.users.get(user)?.includes(each)))
      (losesPermission.has(role) ? late : early).push({ kind: "grantRole", user, role });
  }
  for (const role of now.roles.keys()) if (!target.roles.has(role)) removals.push({ kind: "deleteRole", role });
  const rank = (step: Step): number => (!demotes(now, step) ? 0 : step.user === caller ? 2 : 1);
  return [...early, ...removals, ...late].sort((a, b) => rank(a) - rank(b));
}
