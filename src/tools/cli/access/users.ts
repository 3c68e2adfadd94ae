import { rpcs } from "../../../../proto/generated/services.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { badArguments, onlyArgument } from "../failure.ts";
import { flag } from "../flags.ts";
import { changeAuth, READ, roleViews } from "./roles.ts";

const interactiveFlag = flag(
  "interactive",
  "ask for the password; false: read one line of the standard input",
  "bool",
  "true",
);

export const add: Command = {
  args: "NAME[:PASSWORD]",
  about: "create a user",
  flags: [
    interactiveFlag,
    flag("new-user-password", "the password", "text"),
    flag("no-password", "the user can only log in with a certificate"),
  ],
  examples: ["ann"],
  run: onCluster(async (call) => {
    const { args, flags, program } = call;
    const given = onlyArgument(args, "user add command requires user name as its argument");
    const noPassword = flags.bool("no-password");
    if (flags.isGiven("new-user-password") && program === "quorate") {
      if (noPassword) throw badArguments("--no-password and --new-user-password contradict each other: choose one");
      refuseUnusable(flags.text("new-user-password"));
    }
    if (program === "quorate" && given.includes(":") && (noPassword || flags.isGiven("new-user-password"))) {
      const other = noPassword ? "--no-password" : "--new-user-password";
      throw badArguments(
        `NAME:PASSWORD and ${other} contradict each other: choose one. For a name with a colon, use etcdctl`,
      );
    }
    let name = given;
    let password = noPassword ? "" : flags.text("new-user-password");
    if (!noPassword && password === "") {
      const colon = given.indexOf(":");
      if (colon < 0) password = await passwordOf(call, given);
      else [name, password] = [given.slice(0, colon), given.slice(colon + 1)];
      if (name === "") throw badArguments("empty user name is not allowed");
      if (program === "quorate") refuseUnusable(password);
    }
    await changeAuth(call, rpcs.AuthUserAdd, { name, password, options: { noPassword } }, `User ${name} created`);
  }),
};

export const remove: Command = {
  args: "NAME",
  about: "delete a user",
  examples: ["ann"],
  run: onCluster(async (call) => {
    const name = onlyArgument(call.args, "user delete command requires user name as its argument");
    await changeAuth(call, rpcs.AuthUserDelete, { name }, `User ${name} deleted`);
  }),
};

export const get: Command = {
  args: "NAME",
  about: "print the roles of a user",
  flags: [flag("detail", "also print their permissions")],
  examples: ["ann --detail"],
  run: onCluster(async ({ args, flags, session, printer, deps }) => {
    const name = onlyArgument(args, "user get command requires user name as its argument");
    const connection = await session.connection;
    const response = await connection.call(rpcs.AuthUserGet, { name }, READ);
    if (!flags.bool("detail")) {
      return printer.response(rpcs.AuthUserGet, response, {
        simple: () => [`User: ${name}`, `Roles:${response.roles.map((role) => ` ${role}`).join("")}`],
      });
    }
    deps.out(`User: ${name}\n`);
    for (const role of response.roles) {
      deps.out("\n");
      const details = await connection.call(rpcs.AuthRoleGet, { role }, READ);
      printer.response(rpcs.AuthRoleGet, details, roleViews(printer, role, details));
    }
  }),
};

export const list: Command = {
  about: "list the users",
  examples: [""],
  run: onCluster(async ({ args, session, printer }) => {
    if (args.length > 0) throw badArguments("user list command requires no arguments");
    const response = await (await session.connection).call(rpcs.AuthUserList, {}, READ);
    printer.response(rpcs.AuthUserList, response, { simple: () => response.users });
  }),
};

export const changePassword: Command = {
  args: "NAME",
  about: "change the password of a user",
  flags: [interactiveFlag],
  examples: ["ann"],
  run: onCluster(async (call) => {
    const name = onlyArgument(call.args, "user passwd command requires user name as its argument");
    const password = await passwordOf(call, name);
    if (call.program === "quorate") refuseUnusable(password);
    await changeAuth(call, rpcs.AuthUserChangePassword, { name, password }, "Password updated");
  }),
};

export const grantRole: Command = {
  args: "USER ROLE",
  about: "give a user a role",
  examples: ["ann editor"],
  run: onCluster(async (call) => {
    const [user, role, ...more] = call.args;
    if (user === undefined || role === undefined || more.length > 0) {
      throw badArguments("user grant command requires user name and role name as its argument");
    }
    await changeAuth(call, rpcs.AuthUserGrantRole, { user, role }, `Role ${role} is granted to user ${user}`);
  }),
};

export const revokeRole: Command = {
  args: "USER ROLE",
  about: "revoke a role from a user",
  examples: ["ann editor"],
  run: onCluster(async (call) => {
    const [name, role, ...more] = call.args;
    if (name === undefined || role === undefined || more.length > 0) {
      throw badArguments("user revoke-role requires user name and role name as its argument");
    }
    await changeAuth(call, rpcs.AuthUserRevokeRole, { name, role }, `Role ${role} is revoked from user ${name}`);
  }),
};

/** Asks for a password twice, or reads it from the standard input. */
async function passwordOf({ flags, input }: Call, name: string): Promise<string> {
  if (!flags.bool("interactive")) {
    // etcdctl would cut a passphrase at its first space, and store an empty password if there is no input.
    const line = await input.line();
    if (!line) throw badArguments("empty password: write it to the standard input, as one line");
    return line;
  }
  const password = await input.secret(`Password of ${name}: `);
  if (password === "") throw badArguments("empty password");
  const again = await input.secret(`Type password of ${name} again for confirmation: `);
  if (again !== password) throw badArguments("given passwords are different");
  return password;
}

function refuseUnusable(password: string): void {
  if (password === "") throw badArguments("empty password");
  // Node has replaced these bytes, so different passwords would become the same.
  if (password.includes("\ufffd"))
    throw badArguments("the password has bytes that are no UTF-8: encode it with base64");
}
