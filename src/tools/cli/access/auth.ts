import { rpcs } from "../../../../proto/generated/services.ts";
import { RequestError } from "../../../client/request-error.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { badArguments } from "../failure.ts";

/** Gives the user root the role root, if it does not have it. */
export const enable: Command = {
  about: "enable authentication: each request needs a user",
  examples: [""],
  run: onCluster(async ({ args, session, deps }) => {
    if (args.length > 0) throw badArguments("auth enable command does not accept any arguments");
    const connection = await session.connection;
    for (;;) {
      try {
        await connection.call(rpcs.AuthAuthEnable, {});
        break;
      } catch (error) {
        if (!(error instanceof RequestError) || error.reason !== "rootRoleMissing") throw error;
        await connection.call(rpcs.AuthRoleAdd, { name: "root" });
        await connection.call(rpcs.AuthUserGrantRole, { user: "root", role: "root" });
      }
    }
    deps.out("Authentication Enabled\n");
  }),
};

export const disable: Command = {
  about: "disable authentication",
  examples: ["--user root"],
  run: onCluster(async ({ args, session, deps }) => {
    if (args.length > 0) throw badArguments("auth disable command does not accept any arguments");
    await (await session.connection).call(rpcs.AuthAuthDisable, {});
    deps.out("Authentication Disabled\n");
  }),
};

export const status: Command = {
  about: "print whether authentication is enabled",
  examples: [""],
  run: onCluster(async ({ args, session, printer }) => {
    if (args.length > 0) throw badArguments("auth status command does not accept any arguments");
    const response = await (await session.connection).call(rpcs.AuthAuthStatus, {}, { isRepeatable: true });
    printer.response(rpcs.AuthAuthStatus, response, {
      simple: () => [`Authentication Status: ${response.enabled}`, `AuthRevision: ${response.authRevision}`],
    });
  }),
};
