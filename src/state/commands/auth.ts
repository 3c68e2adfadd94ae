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
} from "../../../proto/generated/etcdserverpb.ts";
import { ApiError, errors } from "../../api/errors.ts";
import { type Access, AS_ROOT } from "../auth/access.ts";
import type { AuthState } from "../auth/auth-state.ts";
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

  authUserAdd: changing((auth, request) => auth.addUser(request)),
  authUserDelete: changing((auth, { name }) => auth.deleteUser(name), signedOut),
  authUserChangePassword: changing(
    (auth, request: AuthUserChangePasswordRequest) => auth.changePassword(request),
    signedOut,
  ),
  authUserGrantRole: changing((auth, request) => auth.grantRole(request)),
  authUserRevokeRole: changing((auth, request) => auth.revokeRole(request)),
  authRoleAdd: changing((auth, { name }) => auth.addRole(name)),
  authRoleDelete: changing((auth, { role }) => auth.deleteRole(role)),
  authRoleGrantPermission: changing((auth, request) => auth.grantPermission(request)),
  authRoleRevokePermission: changing((auth, request) => auth.revokePermission(request)),

  authStatus: reading(({ isEnabled: enabled, revision: authRevision }, _request, header) =>
    AuthStatusResponse.create({ header, enabled, authRevision }),
  ),
  authUserList: reading((auth, _request, header) => AuthUserListResponse.create({ header, users: auth.userNames() })),
  authRoleList: reading((auth, _request, header) => AuthRoleListResponse.create({ header, roles: auth.roleNames() })),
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
