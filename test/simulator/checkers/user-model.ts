import type * as pb from "../../../proto/generated/etcdserverpb.ts";
import { inRange } from "./model-store.ts";

/** What a request reads or writes: ranges as in the API. */
export interface Touched {
  readonly kind: "read" | "write";
  readonly key: string;
  readonly rangeEnd: string;
}

interface Grant {
  type: number;
  readonly key: string;
  readonly rangeEnd: string;
}

/**
 * Users and roles as the log makes them, written from etcd's rules and not from the product's code. It decides key by key
 * over the few keys that clients use, where the product compares ranges.
 */
export class UserModel {
  #users = new Map<string, Set<string>>();
  #roles = new Map<string, Grant[]>();
  isEnabled = false;
  revision = 1;

  /** Of a command that the members did not refuse. */
  apply(request: pb.InternalRaftRequest): void {
    if (request.authEnable !== undefined) this.isEnabled = true;
    else if (request.authDisable !== undefined) {
      if (this.isEnabled) this.revision++;
      this.isEnabled = false;
    } else if (this.#change(request)) this.revision++;
  }

  #change(request: pb.InternalRaftRequest): boolean {
    const { authUserAdd, authUserDelete, authUserGrantRole, authUserRevokeRole } = request;
    if (authUserAdd !== undefined) this.#users.set(authUserAdd.name, new Set());
    else if (authUserDelete !== undefined) this.#users.delete(authUserDelete.name);
    else if (authUserGrantRole !== undefined) {
      const roles = this.#users.get(authUserGrantRole.user);
      if (roles?.has(authUserGrantRole.role)) return false;
      roles?.add(authUserGrantRole.role);
    } else if (authUserRevokeRole !== undefined)
      this.#users.get(authUserRevokeRole.name)?.delete(authUserRevokeRole.role);
    else return this.#changeRole(request);
    return true;
  }

  #changeRole(request: pb.InternalRaftRequest): boolean {
    const { authRoleAdd, authRoleDelete, authRoleGrantPermission, authRoleRevokePermission } = request;
    if (authRoleAdd !== undefined) this.#roles.set(authRoleAdd.name, []);
    else if (authRoleDelete !== undefined) {
      this.#roles.delete(authRoleDelete.role);
      for (const roles of this.#users.values()) roles.delete(authRoleDelete.role);
    } else if (authRoleGrantPermission?.perm !== undefined) {
      const { permType: type, key, rangeEnd } = authRoleGrantPermission.perm;
      const grants = this.#roles.get(authRoleGrantPermission.name) ?? [];
      const first = grants.find((grant) => grant.key === key);
      if (first?.rangeEnd === rangeEnd) first.type = type;
      else grants.push({ type, key, rangeEnd });
    } else if (authRoleRevokePermission !== undefined) {
      const { role, key, rangeEnd } = authRoleRevokePermission;
      const kept = this.#roles.get(role)?.filter((grant) => grant.key !== key || grant.rangeEnd !== rangeEnd);
      this.#roles.set(role, kept ?? []);
    } else return false;
    return true;
  }

  /** A copy that later changes leave as it is. */
  snapshot(): UserModel {
    const copy = new UserModel();
    copy.#users = new Map([...this.#users].map(([name, roles]) => [name, new Set(roles)]));
    copy.#roles = new Map([...this.#roles].map(([name, grants]) => [name, grants.map((grant) => ({ ...grant }))]));
    copy.isEnabled = this.isEnabled;
    copy.revision = this.revision;
    return copy;
  }

  /** Whether the user may do this with every one of `keys` that is in the range. */
  allows(user: string, { kind, key, rangeEnd }: Touched, keys: readonly string[]): boolean {
    if (!this.isEnabled || this.#users.get(user)?.has("root")) return true;
    const needed = rangeEnd === "" ? [key] : keys.filter((each) => inRange(each, key, rangeEnd));
    return needed.every((each) => this.#allowsKey(user, kind, each));
  }

  #allowsKey(user: string, kind: "read" | "write", key: string): boolean {
    const types = kind === "read" ? [0, 2] : [1, 2];
    for (const role of this.#users.get(user) ?? []) {
      const grants = this.#roles.get(role) ?? [];
      if (grants.some((grant) => types.includes(grant.type) && inRange(key, grant.key, grant.rangeEnd))) return true;
    }
    return false;
  }
}
