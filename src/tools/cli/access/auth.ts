import { rpcs } from "../../../../proto/generated/services.ts";
import { RequestError } from "../../../client/request-error.ts";
import { type Command, inConsoleBundle } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { badArguments } from "../failure.ts";
import { flag } from "../flags.ts";
import { exitCodeFlag, formWithExitCode, yesFlag } from "../keys/declarations.ts";
import { anyPrefixFlag } from "../keys/range-flags.ts";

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

export const dump: Command = {
  about: "print the roles and users as a file for `auth apply`",
  examples: ["--user root"],
  ownFormat: "yaml",
  printsFile: true,
  run: inConsoleBundle("authDump"),
};

export const apply: Command = {
  args: "FILE",
  about: "give the cluster the roles and users in a file",
  notes: [
    "FILE is YAML, as after `auth dump`, or - for the standard input. Its roles and",
    "users get exactly what it lists. The command shows the changes and asks.",
    "",
    'A new user needs "password-file: PATH" (relative to FILE), "password-env: NAME"',
    'or "no-password: true". Existing passwords stay.',
  ],
  flags: [
    flag("delete", "also delete the roles and users that the file lacks, except root"),
    flag("max-deletes", "let --delete delete so many (default: as many as the file keeps in place)", "number"),
    flag("dry-run", "show the changes, and write nothing"),
    exitCodeFlag,
    yesFlag,
    anyPrefixFlag,
  ],
  examples: ["access.yaml", "access.yaml --delete --dry-run --exit-code"],
  formFor: formWithExitCode,
  run: inConsoleBundle("authApply"),
};
