import { decode, encode } from "../../../proto/codec.ts";
import * as authpb from "../../../proto/generated/authpb.ts";
import type {
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
} from "../../../proto/generated/etcdserverpb.ts";
import { unreachable } from "../../../raft/assert.ts";
import type { Backend } from "../../../storage/backend.ts";
import { AUTH_ENABLED, AUTH_REVISION, decodeUint64, encodeUint64, roleKey, userKey } from "../../../storage/schema.ts";
import type { Caller } from "../../api/caller.ts";
import { type ApiError, errors } from "../../api/errors.ts";
import type { Auth } from "../machine.ts";
import type { KeySeeker } from "../sorted-keys.ts";
import type { Access } from "./access.ts";
import { goSort } from "./go-sort.ts";
import { KeyPermissions } from "./key-permissions.ts";
import { passwordHash } from "./password-hash.ts";

/** The name of the user who can enable authentication, and of the role that may do everything. */
export const ROOT = "root";

/** What `role get root` shows. The permissions stored with that role do not matter. */
const ROOT_PERMISSION: authpb.Permission = { permType: authpb.PermissionType.READWRITE, key: "", rangeEnd: "\0" };

type Rows = Iterable<readonly [key: string, value: Uint8Array]>;

/**
 * The replicated users, roles and permissions, stored as etcd stores them. Methods that change something return the
 * reason if they refuse, and have then changed nothing.
 */
export class AuthState implements Auth {
  readonly #backend: Backend;
  /** By their keys in the store, whose order is the order of lists. */
  readonly #users = new Map<string, authpb.User>();
  readonly #roles = new Map<string, authpb.Role>();
  /** By the name of the user. `all` for those with the role root. Emptied whenever a user or role changes. */
  readonly #permissions = new Map<string, KeyPermissions | "all">();
  isEnabled = false;
  #revision = 0;

  constructor(backend: Backend, settings: Rows, users: Rows, roles: Rows) {
    this.#backend = backend;
    for (const [key, value] of settings) {
      if (key === AUTH_ENABLED) this.isEnabled = value[0] === 1;
      if (key === AUTH_REVISION) this.#revision = decodeUint64(value);
    }
    for (const [key, value] of users) this.#users.set(key, decode(authpb.User, value));
    for (const [key, value] of roles) this.#roles.set(key, decode(authpb.Role, value));
    // A new store begins with revision 1, which it must contain: a member of etcd that receives it would count from 0.
    if (this.#revision === 0) this.#changed();
  }

  get revision(): number {
    return this.#revision;
  }

  userNames(): readonly string[] {
    return namesOf(this.#users);
  }

  roleNames(): readonly string[] {
    return namesOf(this.#roles);
  }

  user(name: string): authpb.User | undefined {
    return this.#users.get(userKey(name));
  }

  permissionsOf(role: string): readonly authpb.Permission[] | undefined {
    const found = this.#roles.get(roleKey(role));
    return found && (role === ROOT ? [ROOT_PERMISSION] : found.keyPermission);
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
    if (this.user(user) === undefined) return errors.userNotFound;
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
    if (first === undefined || this.#hasRole(caller.user, ROOT)) return undefined;
    const refusal = this.#keyRefusal(caller, kind, first, "");
    if (refusal !== undefined) return refusal;
    const permissions = this.#keyPermissions(caller.user);
    return permissions === "all" || permissions.allowsAll(kind, keys) ? undefined : errors.permissionDenied;
  }

  #hasRole(user: string, role: string): boolean {
    return this.user(user)?.roles.includes(role) ?? false;
  }

  #keyPermissions(user: string): KeyPermissions | "all" {
    const known = this.#permissions.get(user);
    if (known !== undefined) return known;
    const roles = this.user(user)?.roles ?? [];
    const permissions = roles.includes(ROOT)
      ? "all"
      : new KeyPermissions(roles.flatMap((role) => this.#roles.get(roleKey(role))?.keyPermission ?? []));
    this.#permissions.set(user, permissions);
    return permissions;
  }

  enable(): ApiError | undefined {
    if (this.isEnabled) return undefined;
    if (this.user(ROOT) === undefined) return errors.rootUserMissing;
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
    const user = this.user(name);
    return user === undefined || user.options?.noPassword === true ? errors.authFailed : undefined;
  }

  addUser({
    name,
    password,
    hashedPassword,
    options = { noPassword: false },
  }: AuthUserAddRequest): ApiError | undefined {
    if (name === "") return errors.userEmpty;
    if (this.user(name) !== undefined) return errors.userExists;
    const hash = options.noPassword ? Buffer.alloc(0) : passwordHash(password, hashedPassword);
    if (hash === undefined) return errors.noPasswordUser;
    this.#putUser(authpb.User.create({ name: Buffer.from(name), password: hash, options }));
    return undefined;
  }

  changePassword({ name, password, hashedPassword }: AuthUserChangePasswordRequest): ApiError | undefined {
    const user = this.user(name);
    if (user === undefined) return errors.userNotFound;
    const hash = user.options?.noPassword === true ? Buffer.alloc(0) : passwordHash(password, hashedPassword);
    if (hash === undefined) return errors.noPasswordUser;
    this.#putUser({ ...user, password: hash });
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
    const user = this.user(name);
    if (user === undefined) return errors.userNotFound;
    if (role !== ROOT && !this.#roles.has(roleKey(role))) return errors.roleNotFound;
    if (user.roles.includes(role)) return undefined;
    this.#putUser({ ...user, roles: [...user.roles, role].sort(byUtf8) });
    return undefined;
  }

  revokeRole({ name, role }: AuthUserRevokeRoleRequest): ApiError | undefined {
    if (this.isEnabled && name === ROOT && role === ROOT) return errors.invalidAuthManagement;
    const user = this.user(name);
    if (user === undefined) return errors.userNotFound;
    if (!user.roles.includes(role)) return errors.roleNotGranted;
    this.#putUser({ ...user, roles: user.roles.filter((other) => other !== role) });
    return undefined;
  }

  addRole(name: string): ApiError | undefined {
    if (name === "") return errors.roleEmpty;
    if (this.#roles.has(roleKey(name))) return errors.roleExists;
    this.#putRole(authpb.Role.create({ name: Buffer.from(name) }));
    return undefined;
  }

  /** Also revokes the role from all of its users. */
  deleteRole(name: string): ApiError | undefined {
    if (this.isEnabled && name === ROOT) return errors.invalidAuthManagement;
    if (!this.#roles.delete(roleKey(name))) return errors.roleNotFound;
    this.#backend.delete("authRoles", roleKey(name));
    for (const [key, user] of this.#users) {
      if (user.roles.includes(name)) {
        this.#storeUser(key, { ...user, roles: user.roles.filter((other) => other !== name) });
      }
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
    const first = role.keyPermission.findIndex((other) => other.key === key);
    const keyPermission =
      role.keyPermission[first]?.rangeEnd === rangeEnd
        ? role.keyPermission.with(first, perm)
        : goSort([...role.keyPermission, perm], (a, b) => a.key < b.key);
    this.#putRole({ ...role, keyPermission });
    return undefined;
  }

  revokePermission({ role: name, key, rangeEnd }: AuthRoleRevokePermissionRequest): ApiError | undefined {
    const role = this.#roles.get(roleKey(name));
    if (role === undefined) return errors.roleNotFound;
    const keyPermission = role.keyPermission.filter((other) => other.key !== key || other.rangeEnd !== rangeEnd);
    if (keyPermission.length === role.keyPermission.length) return errors.permissionNotGranted;
    this.#putRole({ ...role, keyPermission });
    return undefined;
  }

  #putUser(user: authpb.User): void {
    this.#storeUser(latin1(user.name), user);
    this.#changed();
  }

  #storeUser(key: string, user: authpb.User): void {
    this.#users.set(key, user);
    this.#backend.put("authUsers", key, encode(authpb.User, user));
  }

  #putRole(role: authpb.Role): void {
    const key = latin1(role.name);
    this.#roles.set(key, role);
    this.#backend.put("authRoles", key, encode(authpb.Role, role));
    this.#changed();
  }

  #changed(): void {
    this.#permissions.clear();
    this.#revision++;
    this.#backend.put("auth", AUTH_REVISION, encodeUint64(this.#revision));
  }
}

function namesOf(stored: ReadonlyMap<string, unknown>): string[] {
  return [...stored.keys()].sort().map((key) => Buffer.from(key, "latin1").toString("utf8"));
}

function byUtf8(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}
