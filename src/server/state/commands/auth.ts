import {
  AuthenticateResponse,
  type AuthRoleGetRequest,
  AuthRoleGetResponse,
  AuthRoleListResponse,
  AuthStatusResponse,
  type AuthUserChangePasswordRequest,
  type AuthUserGetRequest,
  AuthUserGetResponse,
  AuthUserListResponse,
  ResponseHeader,
} from "../../../../proto/generated/etcdserverpb.ts";
import { ApiError, errors } from "../../../api/errors.ts";
import type { Meter, Sliced } from "../../../platform/scheduling/meter.ts";
import { type Access, AS_ROOT } from "../auth/access.ts";
import type { AuthState } from "../auth/auth-state.ts";
import { RECORD_HEAP_BYTES, roleBytes, textBytes } from "../auth/records.ts";
import { type CommandDefinition, type CommandDefinitions, done, failed, type State } from "../command.ts";
import type { AuthFact } from "../machine.ts";

const asRoot = (): readonly Access[] => [AS_ROOT];

/** A command that changes users, roles or settings. Its response has only a header. `change` returns the reason if it refuses. */
function changing<Request>(
  change: (auth: AuthState, request: Request) => ApiError | undefined,
  factOf: (request: Request) => AuthFact = () => ({ kind: "changed" }),
): CommandDefinition<Request> {
  return {
    apply(state, request, wanted) {
      const refusal = change(state.auth, request);
      if (refusal !== undefined) return failed(refusal);
      return { ...done({ header: headerOf(state) }, wanted), auth: factOf(request) };
    },
    accesses: asRoot,
    isRefusedWhenCorrupt: false,
  };
}

/** A change that can add `bytesOf` to the heap, besides a record. As in etcd, neither the disk quota nor its alarm refuses it. */
function adding<Request>(
  change: (auth: AuthState, request: Request) => ApiError | undefined,
  bytesOf: (request: Request) => number,
  factOf?: (request: Request) => AuthFact,
): CommandDefinition<Request> {
  const heapBytes = (request: Request): number => RECORD_HEAP_BYTES + bytesOf(request);
  return { ...changing(change, factOf), cost: { quotaBytes: () => 0, heapBytes } };
}

/**
 * A read of users or roles. Like etcd, members send it through the log, so its answer includes all earlier changes. `read`
 * returns the response or an ApiError.
 */
function reading<Request>(
  read: (auth: AuthState, request: Request, header: ResponseHeader) => unknown,
  accesses: (request: Request) => readonly Access[] = asRoot,
): CommandDefinition<Request> {
  return {
    apply(state, request, wanted) {
      const response = read(state.auth, request, headerOf(state));
      return response instanceof ApiError ? failed(response) : done(response, wanted);
    },
    accesses: (_state, request) => accesses(request),
    isRefusedWhenCorrupt: false,
  };
}

/** Only the member whose client waits collects the names. */
function listing(
  list: (auth: AuthState, meter: Meter) => Sliced<string[]>,
  responseOf: (header: ResponseHeader, names: string[]) => unknown,
): CommandDefinition<unknown> {
  return {
    *apply(state, _request, wanted) {
      return done(wanted && responseOf(headerOf(state), yield* list(state.auth, state.meter)), wanted);
    },
    accesses: asRoot,
    isRefusedWhenCorrupt: false,
  };
}

function headerOf({ mvcc }: State): ResponseHeader {
  return ResponseHeader.create({ revision: mvcc.currentRevision });
}

const signedOut = ({ name }: { readonly name: string }): AuthFact => ({ kind: "signedOut", user: name });

/** The commands on users, roles and permissions. */
export const authCommands = {
  authEnable: changing((auth) => auth.enable()),
  authDisable: changing(
    (auth) => auth.disable(),
    () => ({ kind: "disabled" }),
  ),

  // The member that received the password has checked it. Each member then accepts the token.
  authenticate: {
    apply(state, { name, simpleToken }, wanted) {
      const refusal = state.auth.loginRefusal(name);
      if (refusal !== undefined) return failed(refusal);
      // Members that sign their tokens write an empty one here. Others add the index of the entry before this one, as members
      // of etcd do, because all members must accept the same token.
      const token = simpleToken === "" ? "" : `${simpleToken}.${state.index - 1}`;
      const response = AuthenticateResponse.create({ header: headerOf(state), token });
      return { ...done(response, wanted), auth: { kind: "loggedIn", user: name, token } };
    },
    isRefusedWhenCorrupt: false,
  },

  authUserAdd: adding(
    (auth, request) => auth.addUser(request),
    ({ name, hashedPassword }) => textBytes(name) + textBytes(hashedPassword),
  ),
  authUserDelete: changing((auth, { name }) => auth.deleteUser(name), signedOut),
  authUserChangePassword: adding(
    (auth, request: AuthUserChangePasswordRequest) => auth.changePassword(request),
    ({ hashedPassword }) => textBytes(hashedPassword),
    signedOut,
  ),
  authUserGrantRole: adding(
    (auth, request) => auth.grantRole(request),
    ({ role }) => textBytes(role),
  ),
  authUserRevokeRole: changing((auth, request) => auth.revokeRole(request)),
  authRoleAdd: adding(
    (auth, { name }) => auth.addRole(name),
    ({ name }) => textBytes(name),
  ),
  authRoleDelete: {
    *apply(state, { role }, wanted) {
      const refusal = yield* state.auth.deleteRole(role, state.meter);
      return refusal ? failed(refusal) : { ...done({ header: headerOf(state) }, wanted), auth: { kind: "changed" } };
    },
    accesses: asRoot,
    isRefusedWhenCorrupt: false,
  },
  authRoleGrantPermission: adding(
    (auth, request) => auth.grantPermission(request),
    ({ perm }) => roleBytes(perm ? [perm] : []),
  ),
  authRoleRevokePermission: changing((auth, request) => auth.revokePermission(request)),

  authStatus: reading(({ isEnabled: enabled, revision: authRevision }, _request, header) =>
    AuthStatusResponse.create({ header, enabled, authRevision }),
  ),
  authUserList: listing(
    (auth, meter) => auth.listUsers(meter),
    (header, users) => AuthUserListResponse.create({ header, users }),
  ),
  authRoleList: listing(
    (auth, meter) => auth.listRoles(meter),
    (header, roles) => AuthRoleListResponse.create({ header, roles }),
  ),
  authUserGet: reading(
    (auth, { name }: AuthUserGetRequest, header) => {
      const user = auth.user(name);
      return user === undefined ? errors.userNotFound : AuthUserGetResponse.create({ header, roles: user.roles });
    },
    ({ name }) => [{ kind: "readUser", name }],
  ),
  authRoleGet: reading(
    (auth, { role }: AuthRoleGetRequest, header) => {
      const perm = auth.permissionsOf(role);
      return perm === undefined ? errors.roleNotFound : AuthRoleGetResponse.create({ header, perm });
    },
    ({ role: name }) => [{ kind: "readRole", name }],
  ),
} satisfies Partial<CommandDefinitions>;
