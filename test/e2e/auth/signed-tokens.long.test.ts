import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { quorate } from "../../support/cluster.ts";
import { etcdBinary, newerEtcdBinary } from "../../support/etcdctl.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { enableAuth } from "../../support/requests.ts";

const PASSWORD = "secret";

const pairs = {
  RS256: () => generateKeyPairSync("rsa", { modulusLength: 2_048 }),
  ES256: () => generateKeyPairSync("ec", { namedCurve: "P-256" }),
  EdDSA: () => generateKeyPairSync("ed25519"),
} as const;

describe("signed tokens", () => {
  const write = (name: string, content: string | Buffer): string => {
    const path = join(directoryForTest(), name);
    writeFileSync(path, content);
    return path;
  };
  /** Creates the keys and returns the options that name them. */
  const keysFor = (method: keyof typeof pairs | "HS256"): string => {
    if (method === "HS256") return `priv-key=${write("secret", "a secret that is long enough for everybody")}`;
    const { privateKey, publicKey }: { privateKey: KeyObject; publicKey: KeyObject } = pairs[method]();
    const priv = write("private.pem", privateKey.export({ type: "pkcs8", format: "pem" }));
    const pub = write("public.pem", publicKey.export({ type: "spki", format: "pem" }));
    return `priv-key=${priv},pub-key=${pub}`;
  };
  /** Starts a server with the users root and ann. Only root may write. */
  const start = async (binary: string, authToken: string): Promise<ApiClient> => {
    const client = (await startForTest(1, [`--auth-token=${authToken}`, "--bcrypt-cost=4"], binary)).client();
    await enableAuth(client, PASSWORD, ["ann"]);
    return client;
  };

  test.each(["RS256", "ES256", "HS256", "EdDSA"] as const)(
    "%s: etcd and Quorate accept each other's",
    async (method) => {
      const authToken = `jwt,sign-method=${method},${keysFor(method)},ttl=10m`;
      const etcd = method === "EdDSA" ? newerEtcdBinary : etcdBinary;
      const servers = await Promise.all([quorate, etcd].map((binary) => start(binary, authToken)));
      const [ours, theirs] = servers as [ApiClient, ApiClient];
      for (const [issuer, verifier] of [
        [ours, theirs],
        [theirs, ours],
      ] as const) {
        const tokenOf = async (name: string): Promise<string> =>
          (await issuer.unary(rpcs.AuthAuthenticate, { name, password: PASSWORD })).token;
        const put = (token: string) =>
          verifier.unary(rpcs.KVPut, { key: "k", value: Buffer.from("v") }, { metadata: { token } });
        const token = await tokenOf("root");
        expect((await put(token)).header?.revision).toBeGreaterThan(1);
        await expect(put(await tokenOf("ann"))).rejects.toThrow("permission denied");
        await expect(put(`${token.slice(0, -8)}AAAAAAAA`)).rejects.toThrow("invalid auth token");
      }
    },
  );
});
