/** The options --replica and --leader-priority of `quorate certs`. */
import { parse } from "yaml";
import type { Folder } from "./folder.ts";

const MAX_PRIORITY = 1_000;

/** Settings that belong to one member, so that no later member inherits them. */
export interface Role {
  readonly replica?: true;
  readonly "leader-priority"?: number;
}

export const ROLE_SETTINGS: readonly (keyof Role)[] = ["replica", "leader-priority"];

/** Returns the roles by name. `members` are the names of the members that get a configuration file. */
export function parseRoles(
  members: readonly string[],
  replicas: readonly string[],
  priorities: readonly string[],
): Map<string, Role> {
  const roles = new Map<string, Role>();
  const set = <Key extends keyof Role>(name: string, setting: Key, value: Role[Key]): void => {
    if (!members.includes(name)) {
      throw new Error(
        `--${setting} names "${name}", but needs the NAME of a NAME=HOST in this command, without a wildcard`,
      );
    }
    if (roles.get(name)?.[setting] !== undefined) throw new Error(`--${setting} names ${name} twice`);
    roles.set(name, { ...roles.get(name), [setting]: value });
  };
  for (const name of replicas) set(name, "replica", true);
  for (const word of priorities) {
    const [, name, digits] = /^(.*)=(\d+)$/.exec(word) ?? [];
    if (name === undefined || Number(digits) > MAX_PRIORITY) {
      throw new Error(`--leader-priority must be NAME=N with N from 0 to ${MAX_PRIORITY}, not "${word}"`);
    }
    set(name, "leader-priority", Number(digits));
  }
  return roles;
}

/** The command never changes an existing file. Without this refusal, a member that should be a replica would join as a voter. */
export function refuseOtherRole(folder: Folder, file: string, role: Role): void {
  for (const [setting, value] of Object.entries(role)) {
    if (parse(folder.text(file), { uniqueKeys: false })?.[setting] === value) continue;
    const advice =
      setting === "replica" ? ". A member that has joined changes its role only with `quorate set-voters`" : "";
    throw new Error(`${folder.path(file)} exists, and is not changed: write "${setting}: ${value}" into it${advice}`);
  }
}
