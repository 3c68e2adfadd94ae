import { type Permission, PermissionType } from "../../../../proto/generated/authpb.ts";
import { KeyIntervals, toOf } from "../../../api/key-intervals.ts";
import type { KeySeeker } from "../sorted-keys.ts";
import type { RoleRecord } from "./records.ts";

type Kind = "read" | "write";

/** The users of a role with this many permissions share its intervals. Those of smaller roles are copied. */
const SHARED_PERMISSIONS = 4;
/** The heap of a union without its intervals, and of an interval besides its key. */
const UNION_BYTES = 768;
const INTERVAL_BYTES = 64;

/** A change of a role replaces its record, so these are never outdated. */
const SHARED = { read: new WeakMap<RoleRecord, KeyIntervals>(), write: new WeakMap<RoleRecord, KeyIntervals>() };

/** The keys that a user may read and write: the union of the permissions of all roles of the user. */
export class KeyPermissions {
  readonly #roles: readonly RoleRecord[];
  readonly #onGrown: (bytes: number) => void;
  #read: Union | undefined;
  #write: Union | undefined;

  /** `onGrown` receives the heap that a check has added to this object. */
  constructor(roles: readonly RoleRecord[], onGrown: (bytes: number) => void = () => undefined) {
    this.#roles = roles;
    this.#onGrown = onGrown;
  }

  allows(kind: Kind, key: string, rangeEnd: string): boolean {
    const granted = this.#granted(kind);
    // An empty range such as [b, a) selects nothing. Like etcd, treat it as its first key.
    const isOneKey = rangeEnd === "" || (rangeEnd !== "\0" && rangeEnd <= key);
    return isOneKey ? granted.has(key) : toOf(key, rangeEnd) <= granted.firstMissingFrom(key);
  }

  /** Skips the keys within one granted range, so that the check of a large lease costs no more than that of a small one. */
  allowsAll(kind: Kind, keys: KeySeeker): boolean {
    const granted = this.#granted(kind);
    for (let key = keys.firstFrom(""); key !== undefined; ) {
      const end = granted.firstMissingFrom(key);
      if (end === key) return false;
      key = keys.firstFrom(end);
    }
    return true;
  }

  #granted(kind: Kind): Union {
    if (kind === "read") {
      this.#read ??= new Union(kind, this.#roles, this.#onGrown);
      return this.#read;
    }
    this.#write ??= new Union(kind, this.#roles, this.#onGrown);
    return this.#write;
  }
}

/**
 * Merging the roles for each user would take time and memory for users times permissions. Searching each role would take time
 * for checks times roles. So a union searches its parts until that has cost as much as merging them, and then merges them.
 */
class Union {
  #parts: KeyIntervals[];
  readonly #permissions: number;
  readonly #onGrown: (bytes: number) => void;
  #searches = 0;

  constructor(kind: Kind, roles: readonly RoleRecord[], onGrown: (bytes: number) => void) {
    const copied = roles.filter((role) => role.length < SHARED_PERMISSIONS).flat();
    this.#parts = roles.filter((role) => role.length >= SHARED_PERMISSIONS).map((role) => sharedIntervals(kind, role));
    if (copied.length > 0) this.#parts.push(intervalsOf(kind, copied));
    this.#permissions = roles.reduce((sum, role) => sum + role.length, 0);
    this.#onGrown = onGrown;
    onGrown(copied.reduce((sum, { key }) => sum + INTERVAL_BYTES + key.length, UNION_BYTES));
  }

  has(key: string): boolean {
    for (const part of this.#partsToSearch()) if (part.has(key)) return true;
    return false;
  }

  firstMissingFrom(key: string): string {
    for (let end = key; ; ) {
      const from = end;
      const parts = this.#partsToSearch();
      for (const part of parts) end = part.firstMissingFrom(end);
      if (parts.length === 1 || end === from) return end;
    }
  }

  #partsToSearch(): readonly KeyIntervals[] {
    if (this.#parts.length < 2) return this.#parts;
    this.#searches += this.#parts.length;
    if (this.#searches < this.#permissions) return this.#parts;
    const merged = new KeyIntervals();
    for (const part of this.#parts) merged.addAll(part);
    this.#parts = [merged];
    this.#onGrown(this.#permissions * INTERVAL_BYTES);
    return this.#parts;
  }
}

function sharedIntervals(kind: Kind, role: RoleRecord): KeyIntervals {
  const intervals = SHARED[kind].get(role) ?? intervalsOf(kind, role);
  SHARED[kind].set(role, intervals);
  return intervals;
}

function intervalsOf(kind: Kind, permissions: readonly Permission[]): KeyIntervals {
  const type = kind === "read" ? PermissionType.READ : PermissionType.WRITE;
  return KeyIntervals.of(
    permissions.filter(({ permType }) => permType === type || permType === PermissionType.READWRITE),
  );
}
