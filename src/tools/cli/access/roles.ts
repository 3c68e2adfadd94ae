import { type Permission, PermissionType } from "../../../../proto/generated/authpb.ts";
import type { AuthRoleGetResponse, ResponseHeader } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { UnaryRpc } from "../../../client/channel.ts";
import { keyBytes, OPEN, type WireRange, wireKey, wireRange } from "../../../client/key-range.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { badArguments, onlyArgument } from "../failure.ts";
import type { Flags } from "../flags.ts";
import { anyPrefixFlag, fromKeyFlag, prefixFlag, rangeFlag, refuseUnnamedRange } from "../keys/range-flags.ts";
import { quoted } from "../terminal/go-text.ts";
import type { Line, Printer, Views } from "../terminal/printer.ts";

/** etcdctl sets no limit for requests about users and roles. */
const NO_LIMIT = { timeoutMs: Number.POSITIVE_INFINITY };
export const READ = { ...NO_LIMIT, isRepeatable: true };

/** Sends a request that changes a user or a role. `done` is the line for the simple format. */
export async function changeAuth<Request, Response extends { readonly header: ResponseHeader | undefined }>(
  { session, printer }: Call,
  rpc: UnaryRpc<Request, Response>,
  request: Partial<Request>,
  done: string,
): Promise<void> {
  const response = await (await session.connection).call(rpc, request, NO_LIMIT);
  printer.response(rpc, response, { simple: () => [done], fields: () => printer.headerFields(response.header) });
}

export const add: Command = {
  args: "NAME",
  about: "create a role",
  examples: ["editor"],
  run: onCluster(async (call) => {
    const name = nameOf(call.args, "role add");
    await changeAuth(call, rpcs.AuthRoleAdd, { name }, `Role ${name} created`);
  }),
};

export const remove: Command = {
  args: "NAME",
  about: "delete a role",
  examples: ["editor"],
  run: onCluster(async (call) => {
    const role = nameOf(call.args, "role delete");
    await changeAuth(call, rpcs.AuthRoleDelete, { role }, `Role ${role} deleted`);
  }),
};

export const get: Command = {
  args: "NAME",
  about: "print the permissions of a role",
  examples: ["editor"],
  run: onCluster(async ({ args, session, printer }) => {
    const role = nameOf(args, "role get");
    const response = await (await session.connection).call(rpcs.AuthRoleGet, { role }, READ);
    printer.response(rpcs.AuthRoleGet, response, roleViews(printer, role, response));
  }),
};

export const list: Command = {
  about: "list the roles",
  examples: [""],
  run: onCluster(async ({ args, session, printer }) => {
    if (args.length > 0) throw badArguments("role list command requires no arguments");
    const response = await (await session.connection).call(rpcs.AuthRoleList, {}, READ);
    printer.response(rpcs.AuthRoleList, response, {
      simple: () => response.roles,
      fields: () => [
        ...printer.headerFields(response.header),
        `"Roles" :${response.roles.map((role) => ` ${quoted(Buffer.from(role))}`).join("")}`,
      ],
    });
  }),
};

export const grantPermission: Command = {
  args: "ROLE read|write|readwrite KEY [END]",
  about: "allow a role some keys",
  notes: ['END needs --range. To grant all keys, use --from-key "".'],
  flags: [prefixFlag, anyPrefixFlag, fromKeyFlag, rangeFlag],
  examples: ["editor readwrite /config/ --prefix"],
  run: onCluster(async (call) => {
    const [name, level, ...range] = call.args;
    if (name === undefined || level === undefined || range.length === 0) {
      throw badArguments("role grant command requires role name, permission type, and key [endkey] as its argument");
    }
    const permType = (PermissionType as Readonly<Record<string, number>>)[level.toUpperCase()];
    if (permType === undefined) throw badArguments(`invalid permission type: ${level}`);
    if (call.program === "quorate") refuseUnnamedRange(range, call.flags, "grant");
    const perm = { permType, ...rangeOf(range, call.flags) };
    await changeAuth(call, rpcs.AuthRoleGrantPermission, { name, perm }, `Role ${name} updated`);
  }),
};

export const revokePermission: Command = {
  args: "ROLE KEY [END]",
  about: "revoke a permission",
  flags: [prefixFlag, fromKeyFlag, rangeFlag],
  examples: ["editor /config/ --prefix"],
  run: onCluster(async (call) => {
    const [role, ...range] = call.args;
    if (role === undefined || range.length === 0) {
      throw badArguments("role revoke-permission command requires role name and key [endkey] as its argument");
    }
    const { key, rangeEnd } = rangeOf(range, call.flags);
    const end = rangeEnd === OPEN ? "<open ended>" : `${keyBytes(rangeEnd)})`;
    const keys = rangeEnd === "" ? `key ${range[0]}` : `range [${range[0]}, ${end}`;
    const done = `Permission of ${keys} is revoked from role ${role}`;
    await changeAuth(call, rpcs.AuthRoleRevokePermission, { role, key, rangeEnd }, done);
  }),
};

export function roleViews(printer: Printer, role: string, { header, perm }: AuthRoleGetResponse): Views {
  const allowing = (...types: readonly number[]): Line[] =>
    perm.filter(({ permType }) => types.includes(permType)).map(rangeLine);
  const { READ: read, WRITE: write, READWRITE: both } = PermissionType;
  return {
    simple: () =>
      role === "root" && perm.length === 0
        ? ["Role root", "KV Read:", "\t[, <open ended>", "KV Write:", "\t[, <open ended>"]
        : [`Role ${role}`, "KV Read:", ...allowing(read, both), "KV Write:", ...allowing(write, both)],
    fields: () => [
      ...printer.headerFields(header),
      ...perm.flatMap(({ permType, key, rangeEnd }) => [
        `"PermType" :  ${Object.entries(PermissionType).find(([, type]) => type === permType)?.[0] ?? permType}`,
        `"Key" : ${quoted(keyBytes(key))}`,
        `"RangeEnd" : ${quoted(keyBytes(rangeEnd))}`,
      ]),
    ],
  };
}

function rangeLine({ key, rangeEnd }: Permission): Line {
  if (rangeEnd === "") return keyBytes(`\t${key}`);
  const isPrefix = key !== "" && wireRange({ prefix: keyBytes(key) }).rangeEnd === rangeEnd;
  const end = rangeEnd === OPEN ? "<open ended>" : `${rangeEnd})`;
  return keyBytes(`\t[${key}, ${end}${isPrefix ? ` (prefix ${key})` : ""}`);
}

const nameOf = (args: readonly string[], command: string): string =>
  onlyArgument(args, `${command} command requires role name as its argument`);

function rangeOf([key = "", end]: readonly string[], flags: Flags): WireRange {
  const [isPrefix, isFromKey] = [flags.bool("prefix"), flags.bool("from-key")];
  if (isPrefix && isFromKey) throw badArguments("--from-key and --prefix flags are mutually exclusive");
  if (end !== undefined && (isPrefix || isFromKey)) {
    throw badArguments(`unexpected endkey argument with --${isPrefix ? "prefix" : "from-key"} flag`);
  }
  if (isPrefix) return wireRange({ prefix: key });
  if (isFromKey) return wireRange({ from: key });
  return { key: key === "" ? "\0" : wireKey(key), rangeEnd: key === "" ? "" : wireKey(end ?? "") };
}
