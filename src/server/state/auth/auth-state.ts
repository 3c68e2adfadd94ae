import { decode, encode, Slabs } from "../../../../proto/codec.ts";
import * as authpb from "../../../../proto/generated/authpb.ts";
import type {
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
} from "../../../../proto/generated/etcdserverpb.ts";
import { unreachable } from "../../../../raft/assert.ts";
import type { Backend } from "../../../../storage/backend.ts";
import {
  AUTH_ENABLED,
  AUTH_REVISION,
  decodeUint64,
  encodeUint64,
  latin1,
  roleKey,
  userKey,
} from "../../../../storage/schema.ts";
import type { Caller } from "../../../api/caller.ts";
import { type ApiError, errors } from "../../../api/errors.ts";
import type { Meter, Sliced } from "../../../platform/scheduling/meter.ts";
import type { Auth } from "../machine.ts";
import type { KeySeeker } from "../sorted-keys.ts";
import type { Access } from "./access.ts";
import { goSort } from "./go-sort.ts";
import { KeyPermissions } from "./key-permissions.ts";
import { passwordHash } from "./password-hash.ts";
import { RECORD_HEAP_BYTES, Records, type RoleRecord, roleBytes, type UserRecord, userBytes } from "./records.ts";

/** The name of the user who can enable authentication, and of the role that may do everything. */
export const ROOT = "root";

/** What `role get root` shows. The permissions stored with that role do not matter. */
const ROOT_PERMISSION: authpb.Permission = { permType: authpb.PermissionType.READWRITE, key: "", rangeEnd: "\0" };

/** The cached permissions of users may take this much heap, or a third of what the users and roles take. */
const MIN_CACHE_BYTES = 4 << 20;

type Rows = Iterable<readonly [key: string, value: Uint8Array]>;

/**
 * The replicated users, roles and permissions, stored as etcd stores them. Methods that change something return the
 * reason if they refuse, and have then changed nothing.
 */
export class AuthState implements Auth {
  readonly #backend: Backend;
  readonly #users = new Records(userBytes);
  readonly #roles = new Records(roleBytes);
  /** By the name of the user. `all` for those with the role root. Emptied whenever a user or role changes, and when it is full. */
  readonly #permissions = new Map<string, KeyPermissions | "all">();
  #cachedBytes = 0;
  isEnabled = false;
  #revision = 0;

  constructor(backend: Backend, settings: Rows, users: Rows, roles: Rows) {
    this.#backend = backend;
    for (const [key, value] of settings) {
      if (key === AUTH_ENABLED) this.isEnabled = value[0] === 1;
      if (key === AUTH_REVISION) this.#revision = decodeUint64(value);
    }
    for (const [key, value] of users) {
      const { password, roles, options } = decode(authpb.User, value);
      this.#users.set(key, { password: latin1(password), roles: roles.slice(), options });
    }
    for (const [key, value] of roles) this.#roles.set(key, decode(authpb.Role, value).keyPermission.slice());
    // A new store begins with revision 1, which it must contain: a member of etcd that receives it would count from 0.
    if (this.#revision === 0) this.#changed();
  }

  get revision(): number {
    return this.#revision;
  }

  get heapBytes(): number {
    return this.#users.heapBytes + this.#roles.heapBytes;
  }

  userNames(): readonly string[] {
    return [...this.#users.names()];
  }

  roleNames(): readonly string[] {
    return [...this.#roles.names()];
  }

  listUsers(meter: Meter): Sliced<string[]> {
    return this.#users.list(meter);
  }

  listRoles(meter: Meter): Sliced<string[]> {
    return this.#roles.list(meter);
  }

  user(name: string): authpb.User | undefined {
    const user = this.#user(name);
    return user && messageOf(userKey(name), user);
  }

  #user(name: string): UserRecord | undefined {
    return this.#users.get(userKey(name));
  }

  permissionsOf(role: string): readonly authpb.Permission[] | undefined {
    const found = this.#roles.get(roleKey(role));
    return found && (role === ROOT ? [ROOT_PERMISSION] : found);
  }

  refusal(caller: Caller, access: Access): ApiError | undefined {
    if (!this.isEnabled) return undefined;
    switch (access.kind) {
      case "anyone":
        return caller.revision === 0 ? undefined : this.#revisionRefusal(caller);
      case "anyUser":
        return caller.revision === 0 ? errors.userEmpty : undefined;
      case "root":
        return this.#rootRefusal(caller);
      case "readUser":
        return caller.user === access.name ? undefined : this.#rootRefusal(caller);
      case "readRole":
        return this.#hasRole(caller.user, access.name) ? undefined : this.#rootRefusal(caller);
      case "read":
      case "write":
        return this.#keyRefusal(caller, access.kind, access.key, access.rangeEnd);
      case "readAttached":
      case "writeAttached":
        return this.#leaseRefusal(caller, access.kind === "readAttached" ? "read" : "write", access.keys);
      default:
        return unreachable(access);
    }
  }

  /** Does not compare the revision: the role root gives all permissions, whatever else has changed. */
  #rootRefusal({ user }: Caller): ApiError | undefined {
    if (user === "") return errors.userEmpty;
    if (this.#user(user) === undefined) return errors.userNotFound;
    return this.#hasRole(user, ROOT) ? undefined : errors.permissionDenied;
  }

  #revisionRefusal({ revision }: Caller): ApiError | undefined {
    return revision < this.#revision ? errors.oldAuthRevision : undefined;
  }

  #keyRefusal(caller: Caller, kind: "read" | "write", key: string, rangeEnd: string): ApiError | undefined {
    if (caller.revision === 0) return errors.userEmpty;
    const refusal = this.#revisionRefusal(caller);
    if (refusal !== undefined) return refusal;
    const permissions = this.#keyPermissions(caller.user);
    return permissions === "all" || permissions.allows(kind, key, rangeEnd) ? undefined : errors.permissionDenied;
  }

  #leaseRefusal(caller: Caller, kind: "read" | "write", keys: KeySeeker): ApiError | undefined {
    const first = keys.firstFrom("");
    if (first === undefined || this.#keyPermissions(caller.user) === "all") return undefined;
    const refusal = this.#keyRefusal(caller, kind, first, "");
    if (refusal !== undefined) return refusal;
    const permissions = this.#keyPermissions(caller.user);
    return permissions === "all" || permissions.allowsAll(kind, keys) ? undefined : errors.permissionDenied;
  }

  #hasRole(user: string, role: string): boolean {
    return this.#user(user)?.roles.includes(role) ?? false;
  }

  #keyPermissions(user: string): KeyPermissions | "all" {
    const known = this.#permissions.get(user);
    if (known !== undefined) return known;
    const roles = this.#user(user)?.roles ?? [];
    const permissions: KeyPermissions | "all" = roles.includes(ROOT)
      ? "all"
      : new KeyPermissions(
          roles.map((role) => this.#roles.get(roleKey(role)) ?? []),
          (bytes) => this.#cache(user, permissions, bytes),
        );
    this.#cache(user, permissions, RECORD_HEAP_BYTES + 2 * user.length + 16 * roles.length);
    return permissions;
  }

  /** The entry that has just grown always stays, so that one request does not compute it again and again. */
  #cache(user: string, permissions: KeyPermissions | "all", addedBytes: number): void {
    if (this.#cachedBytes + addedBytes > Math.max(MIN_CACHE_BYTES, this.heapBytes / 3)) this.#emptyCache();
    this.#cachedBytes += addedBytes;
    this.#permissions.set(user, permissions);
  }

  enable(): ApiError | undefined {
    if (this.isEnabled) return undefined;
    if (this.#user(ROOT) === undefined) return errors.rootUserMissing;
    if (!this.#hasRole(ROOT, ROOT)) return errors.rootRoleMissing;
    this.isEnabled = true;
    this.#backend.put("auth", AUTH_ENABLED, Buffer.of(1));
    return undefined;
  }

  disable(): undefined {
    if (!this.isEnabled) return;
    this.isEnabled = false;
    this.#backend.put("auth", AUTH_ENABLED, Buffer.of(0));
    this.#changed();
  }

  /** Whether the user may log in now. The member that received the password has checked it. */
  loginRefusal(name: string): ApiError | undefined {
    if (!this.isEnabled) return errors.authNotEnabled;
    const user = this.#user(name);
    return user === undefined || user.options?.noPassword === true ? errors.authFailed : undefined;
  }

  addUser({
    name,
    password,
    hashedPassword,
    options = { noPassword: false },
  }: AuthUserAddRequest): ApiError | undefined {
    if (name === "") return errors.userEmpty;
    if (this.#user(name) !== undefined) return errors.userExists;
    const hash = options.noPassword ? Buffer.alloc(0) : passwordHash(password, hashedPassword);
    if (hash === undefined) return errors.noPasswordUser;
    this.#putUser(name, { password: latin1(hash), roles: [], options });
    return undefined;
  }

  changePassword({ name, password, hashedPassword }: AuthUserChangePasswordRequest): ApiError | undefined {
    const user = this.#user(name);
    if (user === undefined) return errors.userNotFound;
    const hash = user.options?.noPassword === true ? Buffer.alloc(0) : passwordHash(password, hashedPassword);
    if (hash === undefined) return errors.noPasswordUser;
    this.#putUser(name, { ...user, password: latin1(hash) });
    return undefined;
  }

  deleteUser(name: string): ApiError | undefined {
    if (this.isEnabled && name === ROOT) return errors.invalidAuthManagement;
    if (!this.#users.delete(userKey(name))) return errors.userNotFound;
    this.#backend.delete("authUsers", userKey(name));
    this.#changed();
    return undefined;
  }

  grantRole({ user: name, role }: AuthUserGrantRoleRequest): ApiError | undefined {
    const user = this.#user(name);
    if (user === undefined) return errors.userNotFound;
    if (role !== ROOT && !this.#roles.has(roleKey(role))) return errors.roleNotFound;
    if (user.roles.includes(role)) return undefined;
    this.#putUser(name, { ...user, roles: withRole(user.roles, role) });
    return undefined;
  }

  revokeRole({ name, role }: AuthUserRevokeRoleRequest): ApiError | undefined {
    if (this.isEnabled && name === ROOT && role === ROOT) return errors.invalidAuthManagement;
    const user = this.#user(name);
    if (user === undefined) return errors.userNotFound;
    if (!user.roles.includes(role)) return errors.roleNotGranted;
    this.#putUser(name, { ...user, roles: user.roles.filter((other) => other !== role) });
    return undefined;
  }

  addRole(name: string): ApiError | undefined {
    if (name === "") return errors.roleEmpty;
    if (this.#roles.has(roleKey(name))) return errors.roleExists;
    this.#putRole(name, []);
    return undefined;
  }

  /** Also revokes the role from all of its users. Only the last slice changes the state. */
  *deleteRole(name: string, meter: Meter): Sliced<ApiError | undefined> {
    if (this.isEnabled && name === ROOT) return errors.invalidAuthManagement;
    if (!this.#roles.has(roleKey(name))) return errors.roleNotFound;
    const changes = [];
    const slabs = new Slabs();
    for (const [key, former] of this.#users.entries()) {
      meter.visited(former.roles.length);
      if (former.roles.includes(name)) {
        const user = { ...former, roles: former.roles.toSpliced(former.roles.indexOf(name), 1) };
        const row = encode(authpb.User, messageOf(key, user), slabs);
        changes.push({ key, user, row, growth: this.#users.growth(key, user) });
        meter.changed(row.length);
      }
      if (meter.isSpent) yield;
    }
    this.#roles.delete(roleKey(name));
    this.#backend.delete("authRoles", roleKey(name));
    for (const { key, user, row, growth } of changes) {
      this.#users.set(key, user, growth);
      this.#backend.put("authUsers", key, row);
    }
    this.#changed();
    return undefined;
  }

  /**
   * Changes the type if the role has a permission for exactly this range. Only the first of several permissions with the
   * same start is compared, so the role can get a second one for a range. Members of etcd do the same, and all members
   * must store the same permissions, in the same order.
   */
  grantPermission({ name, perm }: AuthRoleGrantPermissionRequest): ApiError | undefined {
    if (perm === undefined) return errors.permissionNotGiven;
    const { key, rangeEnd } = perm;
    if (key === "" || (rangeEnd !== "" && rangeEnd !== "\0" && rangeEnd <= key)) return errors.invalidAuthManagement;
    const role = this.#roles.get(roleKey(name));
    if (role === undefined) return errors.roleNotFound;
    const first = role.findIndex((other) => other.key === key);
    this.#putRole(name, role[first]?.rangeEnd === rangeEnd ? role.with(first, perm) : withPermission(role, perm));
    return undefined;
  }

  revokePermission({ role: name, key, rangeEnd }: AuthRoleRevokePermissionRequest): ApiError | undefined {
    const role = this.#roles.get(roleKey(name));
    if (role === undefined) return errors.roleNotFound;
    const keyPermission = role.filter((other) => other.key !== key || other.rangeEnd !== rangeEnd);
    if (keyPermission.length === role.length) return errors.permissionNotGranted;
    this.#putRole(name, keyPermission);
    return undefined;
  }

  #putUser(name: string, user: UserRecord): void {
    const key = userKey(name);
    this.#users.set(key, user);
    this.#backend.put("authUsers", key, encode(authpb.User, messageOf(key, user)));
    this.#changed();
  }

  #putRole(name: string, keyPermission: RoleRecord): void {
    const key = roleKey(name);
    this.#roles.set(key, keyPermission);
    this.#backend.put("authRoles", key, encode(authpb.Role, { name: Buffer.from(name), keyPermission }));
    this.#changed();
  }

  #changed(): void {
    this.#emptyCache();
    this.#revision++;
    this.#backend.put("auth", AUTH_REVISION, encodeUint64(this.#revision));
  }

  #emptyCache(): void {
    this.#permissions.clear();
    this.#cachedBytes = 0;
  }
}

function messageOf(key: string, { password, roles, options }: UserRecord): authpb.User {
  return { name: Buffer.from(key, "latin1"), password: Buffer.from(password, "latin1"), roles, options };
}

/** The roles of a user are sorted by their bytes. */
function withRole(roles: readonly string[], role: string): readonly string[] {
  const key = roleKey(role);
  let low = 0;
  for (let high = roles.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (roleKey(roles[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return roles.toSpliced(low, 0, role);
}

/** Only the order of equal keys depends on Go's algorithm. */
function withPermission(role: RoleRecord, added: authpb.Permission): RoleRecord {
  const inserted = role.toSpliced(role.findLastIndex(({ key }) => key < added.key) + 1, 0, added);
  const isAscending = inserted.every(({ key }, at) => at === 0 || (inserted[at - 1] as authpb.Permission).key < key);
  return isAscending ? inserted : goSort([...role, added], (a, b) => a.key < b.key);
}
