/** The roles and users of a cluster or of a file. Names are text, and keys have one character for each byte. */
import { type Permission, PermissionType } from "../../../../../proto/generated/authpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import type { Connection } from "../../../../client/connection.ts";
import { afterPrefix, OPEN, type WireRange } from "../../../../client/key-range.ts";
import { CommandFailure, Exit } from "../../failure.ts";
import { oneLineText } from "../../key-files/yaml-export.ts";

/** The name of the administrator, and of the built-in role that allows everything. */
export const ROOT = "root";
/** The words for the types of permissions. The number of a type is its position. */
export const LEVELS = ["read", "write", "readwrite"];
const READS_AT_ONCE = 50;

export interface Policy {
  readonly roles: ReadonlyMap<string, readonly Permission[]>;
  /** The roles of each user. */
  readonly users: ReadonlyMap<string, readonly string[]>;
}

export const rangeId = ({ key, rangeEnd }: WireRange): string => JSON.stringify([key, rangeEnd]);

/** Returns one permission for each `rangeId`. A role can have several for one range, and then allows their sum. */
export function byRange(permissions: readonly Permission[]): Map<string, Permission> {
  const merged = new Map<string, Permission>();
  for (const { key, rangeEnd, permType } of permissions) {
    // The API stores unknown types, which allow nothing.
    if (LEVELS[permType] === undefined) continue;
    const id = rangeId({ key, rangeEnd });
    const isSame = (merged.get(id)?.permType ?? permType) === permType;
    merged.set(id, { key, rangeEnd, permType: isSame ? permType : PermissionType.READWRITE });
  }
  return merged;
}

/** Returns the fields that name a range in the file. */
export function rangeFields({ key, rangeEnd }: WireRange): string[] {
  if (rangeEnd === "") return [`key: ${oneLineText(key)}`];
  if (rangeEnd === OPEN) return [`from-key: ${oneLineText(key === OPEN ? "" : key)}`];
  if (rangeEnd === afterPrefix(key)) return [`prefix: ${oneLineText(key)}`];
  return [`from: ${oneLineText(key)}`, `to: ${oneLineText(rangeEnd)}`];
}

/** Reads one state of the roles and users. `confirmUnchanged` rejects if they have changed since. */
export async function readPolicy(connection: Connection, signal?: AbortSignal) {
  const options = { isRepeatable: true, signal };
  const { authRevision, enabled } = await connection.call(rpcs.AuthAuthStatus, {}, options);
  const confirmUnchanged = async (): Promise<void> => {
    if ((await connection.call(rpcs.AuthAuthStatus, {}, options)).authRevision === authRevision) return;
    const advice = "Nothing was written. Run the command again.";
    throw new CommandFailure(Exit.failed, "another client has changed the roles or users meanwhile", advice);
  };
  const roles = await readEach(
    (await connection.call(rpcs.AuthRoleList, {}, options)).roles,
    async (role) => (await connection.call(rpcs.AuthRoleGet, { role }, options)).perm,
  );
  const users = await readEach(
    (await connection.call(rpcs.AuthUserList, {}, options)).users,
    async (name) => (await connection.call(rpcs.AuthUserGet, { name }, options)).roles,
  );
  await confirmUnchanged();
  return { roles, users, isEnabled: enabled, confirmUnchanged };
}

async function readEach<Value>(names: readonly string[], read: (name: string) => Promise<Value>) {
  const entries: (readonly [string, Value])[] = [];
  for (let done = 0; done < names.length; done += READS_AT_ONCE) {
    const batch = names.slice(done, done + READS_AT_ONCE);
    entries.push(...(await Promise.all(batch.map(async (name) => [name, await read(name)] as const))));
  }
  return new Map(entries);
}
