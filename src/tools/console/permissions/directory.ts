import { type Permission, PermissionType } from "../../../../proto/generated/authpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { UnaryRpc } from "../../../client/channel.ts";
import type { Connection } from "../../../client/connection.ts";
import { OPEN, type WireRange } from "../../../client/key-range.ts";
import { type Reason, RequestError } from "../../../client/request-error.ts";
import { type Action, type Grant, ROOT_ROLE, type Verdict, verdictOf } from "./verdict.ts";

export interface Overview {
  readonly areUsersOn: boolean;
  /** The user of the console, if it has one. */
  readonly self: string | undefined;
  /** False if the cluster tells the user only about itself and its roles. */
  readonly seesAll: boolean;
  readonly users: readonly { readonly name: string; readonly roles: readonly string[] }[];
  readonly roles: readonly { readonly name: string; readonly permissions: readonly Permission[] }[];
  /** Users and roles beyond the limit. */
  readonly leftOut: number;
}

export interface Answer {
  readonly areUsersOn: boolean;
  /** What applies while users are on. Undefined if the cluster does not tell the console's user about this one. */
  readonly verdict: Verdict | undefined;
}

/** Each of these reads is an entry in the cluster's log. */
const MAX_NAMES = 2_000;
const AT_A_TIME = 16;

const EVERYTHING: Permission = { permType: PermissionType.READWRITE, key: OPEN, rangeEnd: OPEN };

/** Reads users and roles, as far as the cluster allows it. */
export class Directory {
  readonly #connection: Connection;
  readonly #self: string | undefined;
  readonly #signal: AbortSignal;

  constructor(connection: Connection, self: string | undefined, signal: AbortSignal) {
    this.#connection = connection;
    this.#self = self;
    this.#signal = signal;
  }

  async overview(): Promise<Overview> {
    const self = this.#self;
    const listed = await unless("permissionDenied", this.#call(rpcs.AuthUserList, {}));
    const userNames = listed?.users ?? (self === undefined ? [] : [self]);
    const found = await inGroups(userNames.slice(0, MAX_NAMES), async (name) => {
      const roles = await this.#rolesOf(name);
      return roles === undefined ? [] : [{ name, roles }];
    });
    const users = found.flat();
    const others = listed === undefined ? [] : (await this.#call(rpcs.AuthRoleList, {})).roles;
    const roleNames = [...new Set([...users.flatMap(({ roles }) => roles), ...others])];
    const roles = await inGroups(roleNames.slice(0, MAX_NAMES), async (name) => ({
      name,
      permissions: await this.#permissionsOf(name),
    }));
    const leftOut = Math.max(0, userNames.length - MAX_NAMES) + Math.max(0, roleNames.length - MAX_NAMES);
    return { areUsersOn: await this.#areUsersOn(), self, seesAll: listed !== undefined, users, roles, leftOut };
  }

  async may(user: string, action: Action, range: WireRange): Promise<Answer> {
    const read = async (): Promise<Verdict> => {
      const roles = await this.#rolesOf(user);
      return verdictOf(roles, await this.#grantsOf(roles ?? []), action, range);
    };
    return { areUsersOn: await this.#areUsersOn(), verdict: await unless("permissionDenied", read()) };
  }

  /** Only root may ask. While users are off, no request is refused. */
  async #areUsersOn(): Promise<boolean> {
    return (await unless("permissionDenied", this.#call(rpcs.AuthAuthStatus, {})))?.enabled ?? true;
  }

  async #rolesOf(name: string): Promise<readonly string[] | undefined> {
    return (await unless("userNotFound", this.#call(rpcs.AuthUserGet, { name })))?.roles;
  }

  /** The role root need not exist, and what is stored with it does not matter. */
  async #permissionsOf(role: string): Promise<readonly Permission[]> {
    if (role === ROOT_ROLE) return [EVERYTHING];
    return (await unless("roleNotFound", this.#call(rpcs.AuthRoleGet, { role })))?.perm ?? [];
  }

  async #grantsOf(roles: readonly string[]): Promise<Grant[]> {
    const read = async (role: string) => (await this.#permissionsOf(role)).map((each) => ({ ...each, role }));
    return (await inGroups(roles, read)).flat();
  }

  #call<Request, Response>(rpc: UnaryRpc<Request, Response>, request: Partial<Request>): Promise<Response> {
    return this.#connection.call(rpc, request, { signal: this.#signal, isRepeatable: true });
  }
}

/** Resolves with undefined if the request fails for this reason. */
async function unless<Response>(reason: Reason, request: Promise<Response>): Promise<Response | undefined> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof RequestError && error.reason === reason) return undefined;
    throw error;
  }
}

async function inGroups<Result>(names: readonly string[], read: (name: string) => Promise<Result>): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < names.length; at += AT_A_TIME) {
    results.push(...(await Promise.all(names.slice(at, at + AT_A_TIME).map(read))));
  }
  return results;
}
