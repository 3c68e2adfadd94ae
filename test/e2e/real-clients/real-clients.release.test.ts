import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { PermissionType } from "../../../proto/generated/authpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, type MemberProcess, root, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";

/** With the releases of their libraries that they work with. */
const PACKAGES = [
  "etcd3gw==2.6.0",
  "etcd3==0.12.0",
  "protobuf==3.20.3",
  "patroni[etcd3]==4.1.5",
  "psycopg2-binary==2.9.13",
];
/** Kept for the next run. */
const FOLDER = join(root, ".tools", "python-clients");
const INSTALL_MS = 540_000;
const CLIENT_MS = 120_000;

const FEATURES = {
  "etcd3gw_client.py": [
    "status, members",
    "put, get",
    "create, replace, delete, transaction",
    "lease",
    "lock",
    "watch",
    "delete_prefix",
  ],
  "etcd3_client.py": [
    "status, members",
    "put, get",
    "replace, delete, transaction",
    "lease",
    "lock",
    "watch",
    "compact, defragment, hash, alarms, snapshot",
    "delete_prefix",
  ],
  "patroni_client.py": [
    "initialize",
    "members",
    "leader, status",
    "configuration, synchronous standby, failover",
    "the watch reports a new leader",
    "delete",
  ],
} as const;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster(1);
});
afterAll(() => cluster?.destroy());

describe("Python clients from PyPI", () => {
  beforeAll(async () => {
    const words = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--upgrade", "--target", FOLDER];
    const { code, stderr } = await run("python3", [...words, ...PACKAGES], { timeoutMs: INSTALL_MS });
    expect(code, stderr).toBe(0);
  }, INSTALL_MS);

  /** All features of the script must work. */
  async function check(script: keyof typeof FEATURES, { clientPort }: MemberProcess, ...login: string[]) {
    const words = [join(import.meta.dirname, script), String(clientPort), ...login];
    const env = { ...process.env, PYTHONPATH: FOLDER };
    const result = await run("python3", words, { env, timeoutMs: CLIENT_MS });
    expect(result.stdout.trim().split("\n"), result.stderr).toEqual(FEATURES[script]);
    expect(result.code).toBe(0);
  }

  test.each(Object.keys(FEATURES) as (keyof typeof FEATURES)[])("%s", { timeout: CLIENT_MS }, async (script) => {
    await check(script, cluster.member(0));
  });

  test("patroni_client.py as a user with one prefix", { timeout: CLIENT_MS }, async () => {
    const secured = await startForTest(1);
    const client = secured.client();
    const perm = { permType: PermissionType.READWRITE, key: "/service/", rangeEnd: "/service0" };
    await client.unary(rpcs.AuthRoleAdd, { name: "patroni" });
    await client.unary(rpcs.AuthRoleGrantPermission, { name: "patroni", perm });
    for (const [name, role] of Object.entries({ root: "root", app: "patroni" })) {
      await client.unary(rpcs.AuthUserAdd, { name, password: "secret" });
      await client.unary(rpcs.AuthUserGrantRole, { user: name, role });
    }
    await client.unary(rpcs.AuthAuthEnable, {});
    await check("patroni_client.py", secured.member(0), "app", "secret");
  });
});

test("curl, as in etcd's documentation", { timeout: CLIENT_MS }, async () => {
  const url = `http://${cluster.member(0).endpoint}`;
  const result = await run("bash", [join(import.meta.dirname, "curl.sh"), url], { timeoutMs: CLIENT_MS });
  expect(result.stdout.trim().split("\n"), result.stderr).toEqual([
    "put, get",
    "watch",
    "transaction",
    "authentication",
  ]);
});
