/** For tests that move the data of one server to another. */
import { createHash } from "node:crypto";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import * as authpb from "../../../proto/generated/authpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import type { MemberProcess } from "../../support/cluster.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { ALL_KEYS, PATIENCE, putOp } from "../../support/requests.ts";

const LONG_TTL = 100_000;

/** The flags of a restore that describe a member. They are the same as for its start. */
export function restoreFlags(member: MemberProcess): string[] {
  return member.flags.filter((flag) =>
    /^--(name|data-dir|initial-(cluster|advertise-peer-urls|cluster-token))=/.test(flag),
  );
}

export async function succeed(command: string, ...args: string[]): Promise<{ stdout: string; stderr: string }> {
  const { code, stdout, stderr } = await run(command, args, { timeoutMs: 110_000 });
  if (code !== 0) throw new Error(`${command} ${args.join(" ")}: exit ${code}\n${stdout}${stderr}`);
  return { stdout, stderr };
}

/** Keeps the revision unless `flags` raise it, so that hashes can be compared. */
export const restore = (file: string, member: MemberProcess, ...flags: string[]) =>
  succeed(quorate, "restore", file, "--bump-revision=0", ...flags, ...restoreFlags(member));

export const databaseOf = (etcd: MemberProcess): string => join(etcd.dataDir, "member", "snap", "db");

/** Writes puts, deletes, transactions and leases, compacts, and writes more. */
export async function load(client: ApiClient): Promise<void> {
  for (let i = 0; i < 20; i++) await client.unary(rpcs.LeaseLeaseGrant, { ID: BigInt(i + 1), TTL: LONG_TTL }, PATIENCE);
  const change = async (i: number): Promise<void> => {
    const key = `key/${(i * 7) % 90}`;
    if (i % 11 === 3) await client.unary(rpcs.KVDeleteRange, { key }, PATIENCE);
    else
      await client.put(key, `${i}`.repeat(1 + (i % 400)), { lease: i % 5 === 0 ? BigInt(1 + (i % 20)) : 0n }, 60_000);
    if (i % 50 !== 9) return;
    const success = ["a", "b"].map((name) => putOp(`txn/${i}/${name}`, { value: Buffer.from(`${i}`) }));
    await client.unary(rpcs.KVTxn, { success }, PATIENCE);
  };
  for (let i = 0; i < 300; i++) await change(i);
  const { header } = await client.put("marker", "1", {}, 60_000);
  await client.unary(rpcs.KVCompact, { revision: (header?.revision ?? 0) - 20, physical: true }, PATIENCE);
  await client.unary(rpcs.LeaseLeaseRevoke, { ID: 7n }, PATIENCE);
  for (let i = 300; i < 350; i++) await change(i);
}

export async function contentOf(client: ApiClient) {
  const { kvs, header } = await client.range(ALL_KEYS, PATIENCE.timeoutMs);
  const revision = header?.revision ?? 0;
  const hash = await client.hashKv(revision);
  const { leases } = await client.unary(rpcs.LeaseLeaseLeases, {}, PATIENCE);
  const ids = leases.map(({ ID }) => ID).sort((a, b) => Number(a - b));
  const attached = [];
  for (const ID of ids) {
    const lease = await client.unary(rpcs.LeaseLeaseTimeToLive, { ID, keys: true }, PATIENCE);
    attached.push({ ID, ttl: lease.grantedTTL, keys: [...lease.keys].sort() });
  }
  return {
    revision,
    kvs: kvs.map((kv) => Buffer.from(kv).toString("hex")),
    hash: hash.hash,
    compactRevision: hash.compactRevision,
    attached,
  };
}

/** Creates the users root and ann (password `secret`), and a role that lets ann read `key/` and write `own`. */
export async function addUsers(client: ApiClient): Promise<void> {
  const grant = (perm: authpb.Permission) =>
    client.unary(rpcs.AuthRoleGrantPermission, { name: "reader", perm }, PATIENCE);
  await client.unary(rpcs.AuthRoleAdd, { name: "reader" }, PATIENCE);
  await grant({ permType: authpb.PermissionType.READ, key: "key/", rangeEnd: "key0" });
  await grant({ permType: authpb.PermissionType.READWRITE, key: "own", rangeEnd: "" });
  for (const [name, role] of [
    ["root", "root"],
    ["ann", "reader"],
  ] as const) {
    await client.unary(rpcs.AuthUserAdd, { name, password: "secret" }, PATIENCE);
    await client.unary(rpcs.AuthUserGrantRole, { user: name, role }, PATIENCE);
  }
}

/** All users and roles, as root sees them. */
export async function usersOf(client: ApiClient) {
  const { enabled, authRevision } = await client.unary(rpcs.AuthAuthStatus, {}, PATIENCE);
  const { users } = await client.unary(rpcs.AuthUserList, {}, PATIENCE);
  const { roles } = await client.unary(rpcs.AuthRoleList, {}, PATIENCE);
  const rolesByUser = new Map<string, readonly string[]>();
  for (const name of users) rolesByUser.set(name, (await client.unary(rpcs.AuthUserGet, { name }, PATIENCE)).roles);
  const permissionsByRole = new Map<string, readonly authpb.Permission[]>();
  for (const role of roles) {
    permissionsByRole.set(role, (await client.unary(rpcs.AuthRoleGet, { role }, PATIENCE)).perm);
  }
  return { enabled, authRevision, rolesByUser, permissionsByRole };
}

/** Checks that the client gets nothing without a password, and as ann only what `addUsers` allows her. */
export async function expectChecked(client: ApiClient): Promise<void> {
  client.logout();
  await expect(client.get("own")).rejects.toThrow("user name is empty");
  await expect(client.login("ann", "wrong")).rejects.toThrow("authentication failed");
  await client.login("ann", "secret");
  await client.put("own", "1");
  expect(await client.text("own")).toBe("1");
  await client.range({ key: "key/", rangeEnd: "key0" });
  await expect(client.put("key/1", "1")).rejects.toThrow("permission denied");
  await expect(client.range({ key: "key/", rangeEnd: "key1" })).rejects.toThrow("permission denied");
  await expect(client.unary(rpcs.AuthUserList, {})).rejects.toThrow("permission denied");
}

/** Returns a digest of every file below the directory. */
export async function digestOf(directory: string): Promise<string> {
  const hash = createHash("sha256");
  for (const name of (await readdir(directory, { recursive: true })).sort()) {
    const path = join(directory, name);
    if ((await stat(path)).isFile()) hash.update(`${path}\0`).update(await readFile(path));
  }
  return hash.digest("hex");
}
