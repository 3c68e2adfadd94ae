import { PermissionType } from "../../proto/generated/authpb.ts";
import {
  AuthenticateRequest,
  type AuthRoleGrantPermissionRequest,
  type AuthRoleRevokePermissionRequest,
} from "../../proto/generated/etcdserverpb.ts";
import type { Random } from "../simulator/random.ts";
import { drawKey, drawRangeEnd } from "./keys.ts";
import {
  type Credentials,
  callOf,
  type LoginCall,
  type MethodCall,
  type Operation,
  type Outcome,
} from "./operation.ts";
import type { Tokens } from "./tokens.ts";

const ROOT = "root";
/** Names are sorted by their UTF-8 bytes. */
const USERS = [ROOT, "ann", "bob", "zoë"] as const;
const ROLES = [ROOT, "reader", "Writer", "äll"] as const;
const PASSWORDS = ["one", "two"] as const;

interface Login {
  readonly id: number;
  readonly user: string;
}

/** What the answers so far have told about users. */
export interface Users {
  readonly tokens: Tokens;
  isEnabled: boolean;
  readonly passwords: Map<string, string>;
  readonly rolesOf: Map<string, Set<string>>;
  readonly permissions: Map<string, { readonly key: string; readonly rangeEnd: string }[]>;
  readonly logins: Login[];
  /** The login of each user that still has all permissions of the user. */
  readonly current: Map<string, number>;
  /** The token of each stream of watches, and whether the stream has watches. */
  readonly streams: Map<number, { readonly as: Credentials | undefined; readonly hasWatches: boolean }>;
}

export function noUsers(tokens: Tokens): Users {
  return {
    tokens,
    isEnabled: false,
    passwords: new Map(),
    rolesOf: new Map(),
    permissions: new Map(),
    logins: [],
    current: new Map(),
    streams: new Map(),
  };
}

/** Whether the caller may do everything. */
export function isRoot(users: Users, as: Credentials | undefined): boolean {
  if (!users.isEnabled) return true;
  const user = userOf(users, as);
  return user !== undefined && users.rolesOf.get(user)?.has(ROOT) === true;
}

function userOf(users: Users, as: Credentials | undefined): string | undefined {
  return users.logins.find(({ id }) => id === as)?.user;
}

/** An operation without its member and caller. */
export type Draft = LoginCall | MethodCall;

/** Mostly root or another user with a new token. Returns the login that must come first if the user has none. */
export function drawCaller(random: Random, users: Users): { as?: Credentials } | { login: Draft } {
  const draw = random.weighted<() => { as?: Credentials } | { login: Draft }>([
    [40, () => currentLogin(random, users, ROOT)],
    [40, () => currentLogin(random, users, random.pick(random.chance(0.95) ? [ROOT, ...users.rolesOf.keys()] : USERS))],
    [10, () => (users.logins.length === 0 ? {} : { as: random.pick(users.logins).id })],
    [5, () => ({ as: random.pick(["foreign", "foreign, signed"] as const) })],
    [5, () => ({})],
  ]);
  return users.isEnabled || random.chance(0.2) ? draw() : {};
}

function currentLogin(random: Random, users: Users, user: string): { as?: Credentials } | { login: Draft } {
  const current = users.current.get(user);
  if (current !== undefined) return { as: current };
  return { login: loginOf(users, user, random.chance(0.95) ? users.passwords.get(user) : random.pick(PASSWORDS)) };
}

function loginOf(users: Users, name: string, password = ""): LoginCall {
  const id = (users.logins.at(-1)?.id ?? 0) + 1;
  return { kind: "login", login: id, request: AuthenticateRequest.create({ name, password }) };
}

/** Creates some users and permissions, and enables authentication. Requests for what exists already are refused. */
export function enabling(random: Random): readonly Draft[] {
  const password = random.pick(PASSWORDS);
  const others = USERS.filter((name) => name !== ROOT && random.chance(0.7));
  const roles = ROLES.filter((name) => name !== ROOT && random.chance(0.7));
  return [
    ...roles.map((name) => callOf("AuthRoleAdd", { name })),
    ...roles.flatMap((role) => [1, 2, 3].map(() => callOf("AuthRoleGrantPermission", drawGrant(random, role)))),
    ...others.map((name) => callOf("AuthUserAdd", { name, password: random.pick(PASSWORDS) })),
    ...others.map((user) => callOf("AuthUserGrantRole", { user, role: random.pick([...roles, ROOT]) })),
    callOf("AuthUserAdd", { name: ROOT, password }),
    callOf("AuthUserGrantRole", { user: ROOT, role: ROOT }),
    callOf("AuthAuthEnable"),
  ];
}

/** A request to the service Auth. */
export function drawUserCall(random: Random, users: Users): Draft {
  const name = drawName(random, USERS, [...users.rolesOf.keys()]);
  const role = drawName(random, ROLES, [...users.permissions.keys()]);
  const held = [...(users.rolesOf.get(name) ?? [])];
  // Nobody could log in as root, and end the test, without a password.
  const isOpen = name === ROOT || random.chance(0.9);
  const password = name !== ROOT && random.chance(0.1) ? "" : random.pick(PASSWORDS);
  return random.weighted<() => Draft>([
    [5, () => callOf("AuthUserAdd", isOpen ? { name, password } : { name, options: { noPassword: true } })],
    [1, () => callOf("AuthUserDelete", { name })],
    [2, () => callOf("AuthUserChangePassword", { name, password })],
    [2, () => loginOf(users, name, random.chance(0.7) ? users.passwords.get(name) : random.pick(PASSWORDS))],
    [7, () => callOf("AuthUserGrantRole", { user: name, role: role === ROOT && random.chance(0.8) ? ROLES[1] : role })],
    [2, () => callOf("AuthUserRevokeRole", { name, role: held.length > 0 ? random.pick(held) : role })],
    [5, () => callOf("AuthRoleAdd", { name: role })],
    [1, () => callOf("AuthRoleDelete", { role })],
    [10, () => callOf("AuthRoleGrantPermission", drawGrant(random, role))],
    [3, () => callOf("AuthRoleRevokePermission", drawRevoke(random, users, role))],
    [3, () => callOf("AuthUserGet", { name })],
    [1, () => callOf("AuthUserList")],
    [3, () => callOf("AuthRoleGet", { role })],
    [1, () => callOf("AuthRoleList")],
    [2, () => callOf("AuthAuthStatus")],
    [1, () => callOf("AuthAuthEnable")],
    [0.5, () => callOf("AuthAuthDisable")],
  ])();
}

/** Half of the names exist. */
function drawName(random: Random, all: readonly string[], known: readonly string[]): string {
  if (random.chance(0.03)) return random.pick(["", "nobody"]);
  return random.pick(known.length > 0 && random.chance(0.5) ? known : all);
}

function drawGrant(random: Random, name: string): AuthRoleGrantPermissionRequest {
  const key = drawKey(random);
  const permType = random.pick([PermissionType.READ, PermissionType.WRITE, PermissionType.READWRITE]);
  const perm = random.chance(0.98) ? { permType, key, rangeEnd: drawRangeEnd(random, key) } : undefined;
  return { name, perm };
}

function drawRevoke(random: Random, users: Users, role: string): AuthRoleRevokePermissionRequest {
  const permissions = users.permissions.get(role) ?? [];
  if (permissions.length > 0 && random.chance(0.9)) return { role, ...random.pick(permissions) };
  const key = drawKey(random);
  return { role, key, rangeEnd: drawRangeEnd(random, key) };
}

/** A request to the services Cluster and Maintenance that changes nothing. */
export function drawAdminCall(random: Random): Draft {
  return random.weighted<() => Draft>([
    [2, () => callOf("ClusterMemberList", { linearizable: random.chance(0.5) })],
    [1, () => callOf("ClusterMemberAdd", { peerURLs: random.pick([[], ["http://127.0.0.1:1"]]) })],
    [1, () => callOf("ClusterMemberRemove", { ID: 1n })],
    [1, () => callOf("ClusterMemberUpdate", { ID: 1n, peerURLs: ["http://127.0.0.1:1"] })],
    [1, () => callOf("ClusterMemberPromote", { ID: 1n })],
    [2, () => callOf("MaintenanceStatus")],
    [2, () => callOf("MaintenanceAlarm", { action: random.below(3) })],
    [1, () => callOf("MaintenanceDefragment")],
    [1, () => callOf("MaintenanceHash")],
    [1, () => callOf("MaintenanceSnapshot")],
    [1, () => callOf("MaintenanceMoveLeader", { targetID: 1n })],
    [1, () => callOf("MaintenanceDowngrade", { action: random.below(3), version: "3.4" })],
  ])();
}

/** Disables users, so that anybody may read the whole store, and reads all that is stored about them. */
export function disabling(users: Users): readonly (Draft & { readonly as?: Credentials })[] {
  const login = loginOf(users, ROOT, users.passwords.get(ROOT));
  return [
    login,
    { ...callOf("AuthAuthDisable"), as: login.login },
    callOf("AuthAuthStatus"),
    callOf("AuthUserList"),
    callOf("AuthRoleList"),
    ...USERS.map((name) => callOf("AuthUserGet", { name })),
    ...ROLES.map((role) => callOf("AuthRoleGet", { role })),
  ];
}

/** Learns from a request that was carried out. */
export function learnUsers(users: Users, operation: Operation, outcome: Outcome): void {
  if (outcome.kind === "error") return;
  if (operation.kind === "login") {
    const { login: id, request } = operation;
    users.logins.push({ id, user: request.name });
    users.current.set(request.name, id);
  } else if (operation.kind === "watchOpen") {
    users.streams.set(operation.stream, { as: operation.as, hasWatches: false });
  } else if (operation.kind === "watchCreate") {
    users.streams.set(operation.stream, { as: users.streams.get(operation.stream)?.as, hasWatches: true });
  } else if (operation.kind === "call" && operation.method.startsWith("Auth")) learnChange(users, operation);
}

function learnChange(users: Users, { method, request }: MethodCall): void {
  const { name, password, user, role } = request as Record<"name" | "password" | "user" | "role", string>;
  switch (method) {
    case "AuthUserAdd":
      users.passwords.set(name, password);
      users.rolesOf.set(name, new Set());
      break;
    case "AuthUserChangePassword":
      users.passwords.set(name, password);
      users.current.delete(name);
      break;
    case "AuthUserDelete":
      for (const byUser of [users.rolesOf, users.passwords, users.current]) byUser.delete(name);
      break;
    case "AuthUserGrantRole":
      users.rolesOf.get(user)?.add(role);
      break;
    case "AuthUserRevokeRole":
      users.rolesOf.get(name)?.delete(role);
      break;
    case "AuthRoleDelete":
      users.permissions.delete(role);
      for (const roles of users.rolesOf.values()) roles.delete(role);
      break;
    case "AuthRoleGrantPermission": {
      const { perm } = request as AuthRoleGrantPermissionRequest;
      if (perm !== undefined) users.permissions.set(name, [...(users.permissions.get(name) ?? []), perm]);
      break;
    }
    case "AuthAuthEnable":
      users.isEnabled = true;
      return;
    case "AuthAuthDisable":
      users.isEnabled = false;
      users.current.clear();
      break;
    case "AuthRoleAdd":
      users.permissions.set(name, []);
      break;
    case "AuthRoleRevokePermission":
      break;
    default:
      return;
  }
  // Signed tokens lose their permissions with every change.
  if (users.tokens === "signed") users.current.clear();
}
