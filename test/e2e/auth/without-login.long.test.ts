/** With authentication, a caller without a login cannot append an entry to the log. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Compare, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { errors } from "../../../src/api/errors.ts";
import { ApiClient } from "../../support/client.ts";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { METHOD_NAMES, outcomeOf } from "../../support/every-method.ts";

let cluster: Cluster;
let root: ApiClient;

beforeAll(async () => {
  cluster = await startCluster(1, ["--bcrypt-cost=4"]);
  root = cluster.client();
  await root.unary(rpcs.AuthUserAdd, { name: "root", password: "secret" });
  await root.unary(rpcs.AuthUserGrantRole, { user: "root", role: "root" });
  await root.unary(rpcs.AuthAuthEnable, {});
  await root.login("root", "secret");
});
afterAll(() => cluster.destroy());

const lastIndex = async () => (await root.status()).raftIndex;

function stranger(token?: string): ApiClient {
  const client = new ApiClient(cluster.member(0).endpoint);
  if (token !== undefined) client.useToken(token);
  onTestFinished(() => client.close());
  return client;
}

test.each([
  ["no token", undefined, errors.userEmpty],
  ["an invalid token", "invented.1", errors.invalidAuthToken],
])("with %s, no method appends an entry", async (_, token, { message }) => {
  const client = stranger(token);
  const before = await lastIndex();
  for (const name of METHOD_NAMES) {
    const wanted = name.startsWith("Health") ? "ok" : name === "AuthAuthenticate" ? errors.authFailed.message : message;
    expect([name, await outcomeOf(client, name), await lastIndex()]).toEqual([name, wanted, before]);
  }
});

test("requests that get another answer than a denial append no entry either", async () => {
  const nested = (...inner: TxnRequest[]): TxnRequest => {
    const operations = inner.map((value) => ({ request: { kind: "requestTxn" as const, value } }));
    return TxnRequest.create({ success: operations, failure: operations.slice(1) });
  };
  const withoutKeys = nested(nested(), nested(nested()));
  const fromLog = await root.unary(rpcs.KVTxn, withoutKeys);
  const client = stranger();
  const before = await lastIndex();
  expect(await client.unary(rpcs.KVTxn, withoutKeys)).toEqual(fromLog);
  const compare = [Compare.create({ key: "k" })];
  await expect(client.unary(rpcs.KVTxn, nested(nested(), TxnRequest.create({ compare })))).rejects.toThrow("is empty");
  await expect(client.unary(rpcs.AuthUserGet, {})).rejects.toThrow(errors.userNotFound.message);
  await expect(client.unary(rpcs.AuthUserAdd, { name: "a", options: { noPassword: true } })).rejects.toThrow(
    "is empty",
  );
  await expect(client.unary(rpcs.AuthUserChangePassword, { name: "root" })).rejects.toThrow("is empty");
  await expect(client.put("k", "x".repeat(1_600_000))).rejects.toThrow(errors.requestTooLarge.message);
  expect(await lastIndex()).toBe(before);
});
