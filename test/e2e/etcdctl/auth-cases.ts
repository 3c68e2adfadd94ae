import { rpcs } from "../../../proto/generated/services.ts";
import type { ServiceError } from "../../support/client.ts";
import type { Case, Subcommands } from "./command.ts";
import type { Side } from "./side.ts";

/** Errors look the same in all formats, so they are compared in one. */
const once = (words: string): Case => ({ words, formats: ["simple"] });

/** Users and roles, without authentication. Each format has its own, because a name can be added only once. */
export const users: Subcommands = {
  "role add": ["role add reader-$format", once("role add reader-$format")],
  "role grant-permission": [
    "role grant-permission reader-$format read a",
    "role grant-permission reader-$format readwrite b d",
    "role grant-permission reader-$format write --prefix p/",
    "role grant-permission reader-$format read --from-key x",
    once("role grant-permission reader-$format write a"),
    once("role grant-permission reader-$format read z y"),
    once("role grant-permission reader-$format nonsense a"),
    once("role grant-permission nobody read a"),
  ],
  "role get": ["role get reader-$format", once("role get nobody")],
  "role list": ["role list"],
  "role revoke-permission": [
    "role revoke-permission reader-$format b d",
    once("role revoke-permission reader-$format --prefix p/"),
    once("role revoke-permission reader-$format --from-key x"),
    once("role revoke-permission reader-$format b d"),
  ],
  "user add": [
    "user add ann-$format:secret",
    "user add dan-$format --no-password",
    once("user add bob-$format --new-user-password=secret"),
    { ...once("user add cem-$format --interactive=false"), input: "secret\n" },
    once("user add ann-$format:secret"),
    once("user add :secret"),
  ],
  "user grant-role": [
    "user grant-role ann-$format reader-$format",
    once("user grant-role ann-$format reader-$format"),
    once("user grant-role ann-$format nobody"),
    once("user grant-role nobody reader-$format"),
  ],
  "user get": ["user get ann-$format", "user get ann-$format --detail", once("user get nobody")],
  "user list": ["user list"],
  "user passwd": [
    { words: "user passwd ann-$format --interactive=false", input: "other\n" },
    { ...once("user passwd nobody --interactive=false"), input: "other\n" },
  ],
  "user revoke-role": [
    "user revoke-role ann-$format reader-$format",
    once("user revoke-role ann-$format reader-$format"),
  ],
  "user delete": ["user delete ann-$format", once("user delete ann-$format")],
  "role delete": ["role delete reader-$format", once("role delete reader-$format")],
};

const ROOT = { name: "root", password: "secret" };

const loginAsRoot = ({ client }: Side): Promise<string> => client.login(ROOT.name, ROOT.password);

async function disable(side: Side): Promise<void> {
  side.client.logout();
  try {
    await loginAsRoot(side);
  } catch (error) {
    if ((error as ServiceError).details.includes("authentication is not enabled")) return;
    throw error;
  }
  await side.client.unary(rpcs.AuthAuthDisable, {});
  side.client.logout();
}

async function removeRoot(side: Side): Promise<void> {
  await disable(side);
  const { client } = side;
  if ((await client.unary(rpcs.AuthUserList, {})).users.includes("root")) await client.unary(rpcs.AuthUserDelete, ROOT);
  const { roles } = await client.unary(rpcs.AuthRoleList, {});
  if (roles.includes("root")) await client.unary(rpcs.AuthRoleDelete, { role: "root" });
}

/** `auth enable` creates the role root by itself, and grants it to the user. */
async function addRoot(side: Side): Promise<void> {
  await removeRoot(side);
  await side.client.unary(rpcs.AuthUserAdd, ROOT);
}

/** Creates the user ann, who may read `a` and change everything below `p/`, and enables authentication. */
async function enable(side: Side): Promise<void> {
  const { client } = side;
  await addRoot(side);
  await client.unary(rpcs.AuthUserGrantRole, { user: "root", role: "root" });
  if (!(await client.unary(rpcs.AuthRoleList, {})).roles.includes("limited")) {
    await client.unary(rpcs.AuthRoleAdd, { name: "limited" });
    for (const perm of [
      { permType: 0, key: "a", rangeEnd: "" },
      { permType: 2, key: "p/", rangeEnd: "p0" },
    ]) {
      await client.unary(rpcs.AuthRoleGrantPermission, { name: "limited", perm });
    }
    await client.unary(rpcs.AuthUserAdd, { name: "ann", password: "pw" });
    await client.unary(rpcs.AuthUserGrantRole, { user: "ann", role: "limited" });
  }
  await client.unary(rpcs.AuthAuthEnable, {});
  await loginAsRoot(side);
}

/** Authentication itself. It is off after the last case. */
export const auth: Subcommands = {
  "auth enable": [
    { ...once("auth enable"), before: removeRoot },
    { words: "auth enable", before: addRoot },
    { words: "--user=root:secret auth enable", before: loginAsRoot },
  ],
  "--user, --password": [
    { words: "get a", before: enable },
    "--user=ann:wrong get a",
    "--user=ann:pw get a",
    "--user=ann --password=pw user get ann",
    once("--user=nobody:pw get a"),
    ...[
      "get a --prefix",
      "put a 1",
      "put p/1 2 --prev-kv",
      "del p/ --prefix",
      "watch b",
      "member list",
      "member remove 123456",
      "compaction 1",
      "user list",
      "role get limited",
      "role get root",
      "auth status",
    ].map((words) => once(`--user=ann:pw ${words}`)),
    once("--user=root:secret role get root"),
    once("--user=root:secret user delete root"),
    once("--user=root:secret user revoke-role root root"),
  ],
  "auth status": ["--user=root:secret auth status", once("auth status")],
  "auth disable": [
    once("auth disable"),
    { words: "--user=root:secret auth disable", before: enable },
    { words: "auth status", before: disable },
  ],
};
