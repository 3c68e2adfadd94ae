/**
 * The permission rules of the API, written down as simply as possible: for each key of a small key space, does the request
 * read or change it, and may the user do that? The key space contains the start of every interval between two bounds, so
 * the answer holds for all other keys too.
 */

/** `end` has the meaning of the API: "" is the single key, "\0" has no upper bound. */
export interface Keys {
  readonly key: string;
  readonly end: string;
}

export interface Grant extends Keys {
  readonly type: "read" | "write" | "both";
}

/** A part of a transaction, or the same as a request of its own. */
export type KeyRequest =
  | ({ readonly kind: "range" } & Keys)
  | ({ readonly kind: "delete"; readonly previous: boolean } & Keys)
  | { readonly kind: "put"; readonly key: string; readonly previous: boolean; readonly lease: number }
  | {
      readonly kind: "txn";
      readonly compare: readonly Keys[];
      readonly success: readonly KeyRequest[];
      readonly failure: readonly KeyRequest[];
    };

/** A change of users, roles or settings. */
export type Change =
  | { readonly kind: "addUser" | "deleteUser" | "changePassword"; readonly user: string }
  | { readonly kind: "addRole" | "deleteRole"; readonly role: string }
  | { readonly kind: "grantRole" | "revokeRole"; readonly user: string; readonly role: string }
  | { readonly kind: "grant"; readonly role: string; readonly grant: Grant }
  | { readonly kind: "revoke"; readonly role: string; readonly keys: Keys }
  | { readonly kind: "enable" | "disable" };

export type Request =
  | KeyRequest
  | ({ readonly kind: "watch" } & Keys)
  | { readonly kind: "revokeLease" | "renewLease" | "leaseTime" | "leaseKeys"; readonly lease: number }
  | { readonly kind: "listLeases" }
  | { readonly kind: "readUser"; readonly user: string }
  | { readonly kind: "readRole"; readonly role: string }
  /** A method without keys, such as "Maintenance.Status". */
  | { readonly kind: "method"; readonly method: string }
  | { readonly kind: "change"; readonly change: Change };

/** How a client says who it is. */
export type Credentials =
  | { readonly kind: "token"; readonly token: string }
  | { readonly kind: "certificate"; readonly name: string }
  | { readonly kind: "none" };

export interface Caller {
  readonly user: string;
  /** The number of changes when the user was identified. */
  readonly revision: number;
}

export type Identity = Caller | "nobody" | "invalid";

/** The keys of each lease. */
export type LeaseKeys = ReadonlyMap<number, readonly string[]>;

export const REFUSALS = {
  invalidToken: "etcdserver: invalid auth token",
  nobody: "etcdserver: user name is empty",
  old: "etcdserver: revision of auth store is old",
  denied: "etcdserver: permission denied",
  unknownUser: "etcdserver: user name not found",
} as const;

/** All other methods without keys need the role root. */
export const ANY_USER: readonly string[] = [
  "Cluster.MemberList",
  "Maintenance.Status",
  "Maintenance.Alarm get",
  "Lease.LeaseGrant",
];

/** The keys of requests and grants. */
export const KEYS: readonly string[] = ["\0", "a", "aa", "ab", "b", "b\0", "c", "ca", "d", "\xff"];

/** The end of the range of all keys that start with this one. */
export function prefixEnd(key: string): string {
  const last = key.charCodeAt(key.length - 1);
  return last === 0xff ? "\0" : key.slice(0, -1) + String.fromCharCode(last + 1);
}

/** Every key at which a range can start or end. A range can also end right behind a key, which then is its last one. */
export const BOUNDS: readonly string[] = [...new Set(KEYS.flatMap((key) => [key, `${key}\0`, prefixEnd(key)]))].sort();

export function includes({ key: start, end }: Keys, key: string): boolean {
  // A range that ends before it starts selects nothing, but needs the permission for its first key.
  return key === start || (end !== "" && key > start && (end === "\0" || key < end));
}

/** Users, roles and logins as the API describes them. */
export class Rules {
  isEnabled = false;
  /** Counts the changes. */
  revision = 0;
  readonly users = new Map<string, ReadonlySet<string>>();
  readonly roles = new Map<string, readonly Grant[]>();
  /** Every token that was ever given, with its user. */
  readonly tokens = new Map<string, Caller>();
  /** Signed tokens stay valid, but only for the permissions of the time of the login. */
  readonly #areTokensSigned: boolean;

  constructor(areTokensSigned: boolean) {
    this.#areTokensSigned = areTokensSigned;
  }

  loggedIn(token: string, user: string): void {
    this.tokens.set(token, { user, revision: this.revision });
  }

  identify(credentials: Credentials): Identity {
    if (credentials.kind === "none") return "nobody";
    if (credentials.kind === "certificate") return { user: credentials.name, revision: this.revision };
    const login = this.tokens.get(credentials.token);
    if (login === undefined) return "invalid";
    return this.#areTokensSigned ? login : { user: login.user, revision: this.revision };
  }

  /** Returns the error that the caller gets instead of a response, or undefined if the request is allowed. */
  refusal(caller: Identity, request: Request, leases: LeaseKeys): string | undefined {
    if (!this.isEnabled) return undefined;
    if (caller === "invalid") return REFUSALS.invalidToken;
    switch (request.kind) {
      case "method":
        return ANY_USER.includes(request.method) ? this.#needUser(caller) : this.#needRoot(caller);
      case "change":
        return this.#needRoot(caller);
      case "readUser":
        return caller !== "nobody" && caller.user === request.user ? undefined : this.#needRoot(caller);
      case "readRole":
        return caller !== "nobody" && this.#has(caller.user, request.role) ? undefined : this.#needRoot(caller);
      case "leaseTime":
        return this.#needUser(caller);
      case "revokeLease":
      case "renewLease":
      case "leaseKeys":
      case "listLeases":
        return this.#needUser(caller) ?? (this.#isRoot(caller) ? undefined : this.#needKeys(caller, request, leases));
      default:
        return this.#needKeys(caller, request, leases);
    }
  }

  #isRoot(caller: Identity): boolean {
    return typeof caller === "object" && this.#has(caller.user, "root");
  }

  #has(user: string, role: string): boolean {
    return this.users.get(user)?.has(role) === true;
  }

  #needUser(caller: Identity): string | undefined {
    return caller === "nobody" ? REFUSALS.nobody : undefined;
  }

  #needRoot(caller: Caller | "nobody"): string | undefined {
    if (caller === "nobody") return REFUSALS.nobody;
    if (!this.users.has(caller.user)) return REFUSALS.unknownUser;
    return this.#isRoot(caller) ? undefined : REFUSALS.denied;
  }

  #needKeys(caller: Caller | "nobody", request: Request, leases: LeaseKeys): string | undefined {
    const read = BOUNDS.filter((key) => reads(request, key, leases));
    const changed = BOUNDS.filter((key) => changes(request, key, leases));
    const isEmptyTxn = request.kind === "txn" && partsOf(request).length === 0;
    if (read.length === 0 && changed.length === 0 && !isEmptyTxn) return undefined;
    if (caller === "nobody") return isEmptyTxn ? undefined : REFUSALS.nobody;
    if (caller.revision < this.revision) return REFUSALS.old;
    if (this.#isRoot(caller)) return undefined;
    const isAllowed =
      read.every((key) => this.may(caller.user, "read", key)) &&
      changed.every((key) => this.may(caller.user, "write", key));
    return isAllowed ? undefined : REFUSALS.denied;
  }

  may(user: string, type: "read" | "write", key: string): boolean {
    return this.grantsOf(user).some((grant) => (grant.type === "both" || grant.type === type) && includes(grant, key));
  }

  grantsOf(user: string): readonly Grant[] {
    return [...(this.users.get(user) ?? [])].flatMap((role) => this.roles.get(role) ?? []);
  }

  /** Whether a watch may go on that this user has created. */
  mayGoOn(user: string | undefined, watched: Keys): boolean {
    if (!this.isEnabled) return true;
    if (user === undefined) return false;
    if (this.#has(user, "root")) return true;
    return BOUNDS.filter((key) => includes(watched, key)).every((key) => this.may(user, "read", key));
  }

  /** Carries out a change that is valid now. */
  apply(change: Change): void {
    switch (change.kind) {
      case "addUser":
        this.users.set(change.user, new Set());
        break;
      case "deleteUser":
        this.users.delete(change.user);
        this.#endLogins(change.user);
        break;
      case "changePassword":
        this.#endLogins(change.user);
        break;
      case "addRole":
        this.roles.set(change.role, []);
        break;
      case "deleteRole":
        this.roles.delete(change.role);
        for (const user of this.users.keys()) this.#setRole(user, change.role, false);
        break;
      case "grantRole":
      case "revokeRole":
        this.#setRole(change.user, change.role, change.kind === "grantRole");
        break;
      case "grant":
        this.roles.set(change.role, [...this.#without(change.role, change.grant), change.grant]);
        break;
      case "revoke":
        this.roles.set(change.role, this.#without(change.role, change.keys));
        break;
      case "enable":
        this.isEnabled = true;
        return;
      case "disable":
        this.isEnabled = false;
        for (const user of this.users.keys()) this.#endLogins(user);
        break;
      default:
        throw new Error(`unknown change ${change satisfies never}`);
    }
    this.revision++;
  }

  #setRole(user: string, role: string, has: boolean): void {
    const others = [...(this.users.get(user) ?? [])].filter((other) => other !== role);
    this.users.set(user, new Set(has ? [...others, role] : others));
  }

  #without(role: string, { key, end }: Keys): Grant[] {
    return (this.roles.get(role) ?? []).filter((grant) => grant.key !== key || grant.end !== end);
  }

  #endLogins(user: string): void {
    if (this.#areTokensSigned) return;
    for (const [token, login] of this.tokens) if (login.user === user) this.tokens.delete(token);
  }
}

function partsOf(request: Request): readonly KeyRequest[] {
  if (request.kind !== "txn") return [];
  const compares = request.compare.map((keys): KeyRequest => ({ kind: "range", ...keys }));
  // Both branches count, whichever is taken.
  return [...compares, ...request.success, ...request.failure];
}

function reads(request: Request, key: string, leases: LeaseKeys): boolean {
  switch (request.kind) {
    case "range":
    case "watch":
      return includes(request, key);
    case "put":
      return request.previous && request.key === key;
    case "delete":
      return request.previous && includes(request, key);
    case "leaseKeys":
      return leases.get(request.lease)?.includes(key) === true;
    case "listLeases":
      return [...leases.values()].some((keys) => keys.includes(key));
    default:
      return partsOf(request).some((part) => reads(part, key, leases));
  }
}

function changes(request: Request, key: string, leases: LeaseKeys): boolean {
  switch (request.kind) {
    case "put":
      // The lease decides when its other keys are deleted.
      return request.key === key || leases.get(request.lease)?.includes(key) === true;
    case "delete":
      return includes(request, key);
    case "revokeLease":
    case "renewLease":
      return leases.get(request.lease)?.includes(key) === true;
    default:
      return partsOf(request).some((part) => changes(part, key, leases));
  }
}
