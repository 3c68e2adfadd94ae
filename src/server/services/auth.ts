import type {
  AuthStatusResponse,
  AuthUserAddResponse,
  AuthUserChangePasswordResponse,
} from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { CallContext, Rpc } from "../../api/rpc.ts";
import { type AnyHandler, replying, unary } from "../../api/rpc.ts";
import { compareVersions } from "../../api/versions.ts";
import { tokenOf } from "../member/auth/access-control.ts";
import type { Server } from "../member/server.ts";
import { AS_ANY_USER, AS_ROOT } from "../state/auth/access.ts";
import type { Command } from "../state/command.ts";

/**
 * Users, roles and logins. Requests go through the log, which also checks their permissions, so reads include all
 * earlier changes.
 */
export function authService(server: Server): AnyHandler[] {
  /** Replicates the request as it is. The command's response is the response of the method. */
  const replicated = <Request, Response>(rpc: Rpc<Request, Response>, commandOf: (request: Request) => Command) =>
    replying(rpc, (request, context, reply) => server.submit(commandOf(request), context, reply));

  /** The log contains only the hash. Hashing is slow, so the permission is checked first. */
  const hash = async (password: string, context: CallContext) => {
    server.access.check(context, AS_ROOT);
    return { password: "", hashedPassword: await server.access.hash(password, context) };
  };

  return [
    unary(rpcs.AuthAuthenticate, async (request, context) =>
      server.withdrawn.aborted
        ? {
            header: server.header(server.state.mvcc.currentRevision),
            token: await server.access.loginLocally(request, context, server.withdrawn.reason),
          }
        : await server.access.login(request, context, {
            readBarrier: () => server.readBarrier(context),
            propose: (command) => server.propose(command, context),
          }),
    ),

    unary(rpcs.AuthUserAdd, async (request, context) => {
      const hashed = request.options?.noPassword === true ? {} : await hash(request.password, context);
      return (await server.propose({ authUserAdd: { ...request, ...hashed } }, context)) as AuthUserAddResponse;
    }),

    unary(rpcs.AuthUserChangePassword, async (request, context) => {
      const hashed = request.password === "" ? {} : await hash(request.password, context);
      const command = { authUserChangePassword: { ...request, ...hashed } };
      return (await server.propose(command, context)) as AuthUserChangePasswordResponse;
    }),

    unary(rpcs.AuthAuthStatus, async (authStatus, context) => {
      if (compareVersions(server.versions().server, "3.7") < 0) {
        return (await server.propose({ authStatus }, context)) as AuthStatusResponse;
      }
      // etcd 3.7 answers everybody whose token is not invalid. A caller without a login must not cost an entry.
      await server.readBarrier(context);
      if (tokenOf(context) !== undefined) server.access.check(context, AS_ANY_USER);
      const { auth, mvcc } = server.state;
      return { header: server.header(mvcc.currentRevision), enabled: auth.isEnabled, authRevision: auth.revision };
    }),

    replicated(rpcs.AuthAuthEnable, (authEnable) => ({ authEnable })),
    replicated(rpcs.AuthAuthDisable, (authDisable) => ({ authDisable })),
    replicated(rpcs.AuthUserGet, (authUserGet) => ({ authUserGet })),
    replicated(rpcs.AuthUserList, (authUserList) => ({ authUserList })),
    replicated(rpcs.AuthUserDelete, (authUserDelete) => ({ authUserDelete })),
    replicated(rpcs.AuthUserGrantRole, (authUserGrantRole) => ({ authUserGrantRole })),
    replicated(rpcs.AuthUserRevokeRole, (authUserRevokeRole) => ({ authUserRevokeRole })),
    replicated(rpcs.AuthRoleAdd, (authRoleAdd) => ({ authRoleAdd })),
    replicated(rpcs.AuthRoleGet, (authRoleGet) => ({ authRoleGet })),
    replicated(rpcs.AuthRoleList, (authRoleList) => ({ authRoleList })),
    replicated(rpcs.AuthRoleDelete, (authRoleDelete) => ({ authRoleDelete })),
    replicated(rpcs.AuthRoleGrantPermission, (authRoleGrantPermission) => ({ authRoleGrantPermission })),
    replicated(rpcs.AuthRoleRevokePermission, (authRoleRevokePermission) => ({ authRoleRevokePermission })),
  ];
}
