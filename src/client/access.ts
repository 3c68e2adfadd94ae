import { Permission as WirePermission } from "../../proto/generated/authpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { prefixFault } from "../api/prefix-rule.ts";
import { CALL_OPTIONS, type CallOptions, type Connection } from "./connection.ts";
import type { KeyPrefix } from "./key-prefix.ts";
import { exactKey, type Key, type KeyRange, keyBytes, wireRange } from "./key-range.ts";
import { checkOptions } from "./known-options.ts";

const LEVELS = { read: 0, write: 1, readwrite: 2 } as const;

export type PermissionLevel = keyof typeof LEVELS;

export interface Permission {
  readonly level: PermissionLevel;
  readonly range: Key | KeyRange;
}

/** Manages users, roles and authentication. Each method that changes something needs the user root. */
export class Access {
  readonly #connection: Connection;
  readonly #prefix: KeyPrefix;

  constructor(connection: Connection, prefix: KeyPrefix) {
    this.#prefix = prefix;
    this.#connection = connection;
  }

  /** Enables authentication: each request then needs a user. There must be a user `root` with the role `root`. */
  async enable(options?: CallOptions): Promise<void> {
    checkOptions("enable()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.AuthAuthEnable, {}, options);
  }

  async disable(options?: CallOptions): Promise<void> {
    checkOptions("disable()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.AuthAuthDisable, {}, options);
  }

  async isEnabled(options?: CallOptions): Promise<boolean> {
    checkOptions("isEnabled()", options, CALL_OPTIONS);
    return (await this.#connection.call(rpcs.AuthAuthStatus, {}, { ...options, isRepeatable: true })).enabled;
  }

  async users(options?: CallOptions): Promise<readonly string[]> {
    checkOptions("users()", options, CALL_OPTIONS);
    return (await this.#connection.call(rpcs.AuthUserList, {}, { ...options, isRepeatable: true })).users;
  }

  /** Without a password, the user can only log in with a certificate. */
  async addUser(name: string, password?: string, options?: CallOptions): Promise<void> {
    checkOptions("addUser()", options, CALL_OPTIONS);
    if (password !== undefined && !password)
      throw new TypeError("the password is empty. For a user who logs in only with a certificate, leave it out.");
    const request = { name, password: password ?? "", options: { noPassword: password === undefined } };
    await this.#connection.call(rpcs.AuthUserAdd, request, options);
  }

  async deleteUser(name: string, options?: CallOptions): Promise<void> {
    checkOptions("deleteUser()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.AuthUserDelete, { name }, options);
  }

  async changePassword(name: string, password: string, options?: CallOptions): Promise<void> {
    checkOptions("changePassword()", options, CALL_OPTIONS);
    if (!password) throw new TypeError("the new password is empty or missing");
    await this.#connection.call(rpcs.AuthUserChangePassword, { name, password }, options);
  }

  async rolesOf(name: string, options?: CallOptions): Promise<readonly string[]> {
    checkOptions("rolesOf()", options, CALL_OPTIONS);
    return (await this.#connection.call(rpcs.AuthUserGet, { name }, { ...options, isRepeatable: true })).roles;
  }

  async giveRole(user: string, role: string, options?: CallOptions): Promise<void> {
    checkOptions("giveRole()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.AuthUserGrantRole, { user, role }, options);
  }

  async takeRole(user: string, role: string, options?: CallOptions): Promise<void> {
    checkOptions("takeRole()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.AuthUserRevokeRole, { name: user, role }, options);
  }

  async roles(options?: CallOptions): Promise<readonly string[]> {
    checkOptions("roles()", options, CALL_OPTIONS);
    return (await this.#connection.call(rpcs.AuthRoleList, {}, { ...options, isRepeatable: true })).roles;
  }

  async addRole(name: string, options?: CallOptions): Promise<void> {
    checkOptions("addRole()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.AuthRoleAdd, { name }, options);
  }

  async deleteRole(role: string, options?: CallOptions): Promise<void> {
    checkOptions("deleteRole()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.AuthRoleDelete, { role }, options);
  }

  /** A client with a namespace sees only the part of each permission that is in the namespace. */
  async permissionsOf(role: string, options?: CallOptions): Promise<readonly Permission[]> {
    checkOptions("permissionsOf()", options, CALL_OPTIONS);
    const { perm } = await this.#connection.call(rpcs.AuthRoleGet, { role }, { ...options, isRepeatable: true });
    return perm.flatMap((whole) => {
      const part = this.#prefix.clip(whole);
      return part === undefined ? [] : [permissionOf({ ...whole, ...part })];
    });
  }

  async allow(role: string, { level, range }: Permission, options?: CallOptions): Promise<void> {
    checkOptions("allow()", options, CALL_OPTIONS);
    const perm = WirePermission.create({ permType: LEVELS[level], ...this.#prefix.namedRange(range, "grant") });
    await this.#connection.call(rpcs.AuthRoleGrantPermission, { name: role, perm }, options);
  }

  /** `range` must be that of a permission of the role. */
  async forbid(role: string, range: Key | KeyRange, options?: CallOptions): Promise<void> {
    checkOptions("forbid()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.AuthRoleRevokePermission, { role, ...this.#prefix.range(range) }, options);
  }
}

function permissionOf({ permType, key, rangeEnd }: WirePermission): Permission {
  const level = (Object.keys(LEVELS) as PermissionLevel[]).find((each) => LEVELS[each] === permType) ?? "read";
  if (rangeEnd === "") return { level, range: exactKey(key) };
  if (rangeEnd === "\0") return { level, range: { from: key === "\0" ? "" : exactKey(key) } };
  if (wireRange({ prefix: keyBytes(key) }).rangeEnd !== rangeEnd)
    return { level, range: { from: exactKey(key), to: exactKey(rangeEnd) } };
  // `allow` takes a prefix without a separator only as bytes.
  const prefix = exactKey(key);
  return { level, range: { prefix: typeof prefix === "string" && prefixFault(prefix) ? keyBytes(key) : prefix } };
}
