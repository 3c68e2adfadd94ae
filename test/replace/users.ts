/** Users of a cluster with authentication. Clients work as an ordinary user, and only the administration as root. */
import { PermissionType } from "../../proto/generated/authpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient } from "../support/client.ts";
import type { Cluster } from "../support/cluster.ts";
import { LEASED } from "./leases.ts";
import { PUTS, rangeOf } from "./load.ts";
import type { Record } from "./record.ts";

const ROOT = "root";
const USER = "worker";
const PASSWORDS = { [ROOT]: "secret of root", [USER]: "secret of worker" } as const;
const OUTSIDE = "outside";
const PATIENCE = { timeoutMs: 60_000 };

export class Users {
  readonly #userToken: string;
  /** Metadata for calls that only root may make. */
  readonly asRoot: { readonly token: string };

  private constructor(userToken: string, rootToken: string) {
    this.#userToken = userToken;
    this.asRoot = { token: rootToken };
  }

  /** Creates the users and enables authentication. The tokens must be signed, so that each member accepts them at any time. */
  static async enable(cluster: Cluster): Promise<Users> {
    const client = cluster.client(cluster.member(0));
    await client.unary(rpcs.AuthRoleAdd, { name: USER }, PATIENCE);
    for (const prefix of [PUTS, LEASED]) {
      const perm = { permType: PermissionType.READWRITE, ...rangeOf(prefix) };
      await client.unary(rpcs.AuthRoleGrantPermission, { name: USER, perm }, PATIENCE);
    }
    for (const user of [ROOT, USER] as const) {
      await client.unary(rpcs.AuthUserAdd, { name: user, password: PASSWORDS[user] }, PATIENCE);
      await client.unary(rpcs.AuthUserGrantRole, { user, role: user }, PATIENCE);
    }
    await client.unary(rpcs.AuthAuthEnable, {}, PATIENCE);
    const tokenOf = async (name: keyof typeof PASSWORDS): Promise<string> =>
      (await client.unary(rpcs.AuthAuthenticate, { name, password: PASSWORDS[name] }, PATIENCE)).token;
    const users = new Users(await tokenOf(USER), await tokenOf(ROOT));
    for (const member of cluster.members) users.apply(cluster.client(member));
    return users;
  }

  /** Makes all later calls of this client as the ordinary user. */
  apply(client: ApiClient): void {
    client.useToken(this.#userToken);
  }

  /** Checks that this member knows the passwords, and allows the user only what the role does. */
  async check(client: ApiClient, record: Record): Promise<void> {
    await expectError(
      client.unary(rpcs.AuthAuthenticate, { name: USER, password: "wrong" }, PATIENCE),
      "authentication failed",
    );
    const { token } = await client.unary(rpcs.AuthAuthenticate, { name: USER, password: PASSWORDS[USER] }, PATIENCE);
    for (const metadata of [{}, { token }]) {
      await expectError(client.unary(rpcs.KVPut, { key: OUTSIDE }, { ...PATIENCE, metadata }), "permission denied");
      await expectError(client.unary(rpcs.KVRange, { key: OUTSIDE }, { ...PATIENCE, metadata }), "permission denied");
    }

    async function expectError(call: Promise<unknown>, expected: string): Promise<void> {
      const outcome = await call.then(() => "success", String);
      if (!outcome.includes(expected)) record.report(`expected "${expected}", but the member answered ${outcome}`);
    }
  }
}
