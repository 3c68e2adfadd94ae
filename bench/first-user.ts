import { rpcs } from "../proto/generated/services.ts";
import { ApiClient } from "../test/support/client.ts";
import type { Servers } from "./servers.ts";

/** bcrypt takes a while on a busy machine, and each member applies the user. */
const TIMEOUT_MS = 60_000;
const PASSWORD = "bench";
/** From the first key to the last. */
const ALL = { key: "\0", rangeEnd: "\0" } as const;
const READWRITE = 2;

/** Turns the authentication of a cluster on and off. */
export interface Login {
  /** Returns the token of a user who may read and write all keys. */
  on(): Promise<string>;
  off(): Promise<undefined>;
}

/** Adds the users. Authentication stays off until the first login. */
export async function createLogin(servers: Servers): Promise<Login> {
  const patient = { timeoutMs: TIMEOUT_MS };
  const withLeader = async (work: (client: ApiClient) => Promise<unknown>): Promise<void> => {
    const client = new ApiClient((await servers.leader()).endpoint);
    try {
      await work(client);
    } finally {
      client.close();
    }
  };
  await withLeader(async (client) => {
    await client.unary(rpcs.AuthRoleAdd, { name: "all" }, patient);
    await client.unary(rpcs.AuthRoleGrantPermission, { name: "all", perm: { permType: READWRITE, ...ALL } }, patient);
    for (const [name, role] of [
      ["root", "root"],
      ["bench", "all"],
    ] as const) {
      await client.unary(rpcs.AuthUserAdd, { name, password: PASSWORD }, patient);
      await client.unary(rpcs.AuthUserGrantRole, { user: name, role }, patient);
    }
  });
  let token: string | undefined;
  return {
    async on() {
      if (token !== undefined) return token;
      await withLeader((client) => client.unary(rpcs.AuthAuthEnable, {}, patient));
      token = await servers.login("bench", PASSWORD);
      return token;
    },
    async off() {
      if (token === undefined) return undefined;
      await withLeader(async (client) => {
        await client.login("root", PASSWORD);
        await client.unary(rpcs.AuthAuthDisable, {}, patient);
      });
      token = undefined;
      return undefined;
    },
  };
}
