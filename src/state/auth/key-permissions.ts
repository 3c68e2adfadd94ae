import { type Permission, PermissionType } from "../../../proto/generated/authpb.ts";
import { KeyIntervals } from "../../api/key-intervals.ts";
import type { KeySeeker } from "../sorted-keys.ts";

/** The keys that a user may read and write: the union of the permissions of all roles of the user. */
export class KeyPermissions {
  readonly #read = new KeyIntervals();
  readonly #write = new KeyIntervals();

  constructor(permissions: Iterable<Permission>) {
    for (const { permType, key, rangeEnd } of permissions) {
      if (permType === PermissionType.READ || permType === PermissionType.READWRITE) this.#read.add(key, rangeEnd);
      if (permType === PermissionType.WRITE || permType === PermissionType.READWRITE) this.#write.add(key, rangeEnd);
    }
  }

  allows(kind: "read" | "write", key: string, rangeEnd: string): boolean {
    const granted = kind === "read" ? this.#read : this.#write;
    // An empty range such as [b, a) selects nothing. Like etcd, treat it as its first key.
    const isOneKey = rangeEnd === "" || (rangeEnd !== "\0" && rangeEnd <= key);
    return isOneKey ? granted.has(key) : granted.covers(key, rangeEnd);
  }

  /** Skips the keys within one granted range, so that the check of a large lease costs no more than that of a small one. */
  allowsAll(kind: "read" | "write", keys: KeySeeker): boolean {
    const granted = kind === "read" ? this.#read : this.#write;
    for (let key = keys.firstFrom(""); key !== undefined; ) {
      const end = granted.firstMissingFrom(key);
      if (end === key) return false;
      key = keys.firstFrom(end);
    }
    return true;
  }
}
