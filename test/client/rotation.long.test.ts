/** Follows docs/credentials.md, while the program works. */
import { generateKeyPairSync } from "node:crypto";
import { mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "vitest";
import { type Client, connect } from "../../src/client/exports.ts";
import { block, runRecorded, testThatBlocksRan } from "../manual/blocks.ts";
import { createCluster, quorate, root } from "../support/cluster.ts";
import { etcdBinary, run } from "../support/etcdctl.ts";
import { until } from "../support/until.ts";

const SETUP = `
  bin/quorate certs m1=127.0.0.1:2379 --client root --client app
  cp -r certs/app secrets
  echo '{"name": "app", "password": "first"}' > secrets/user.json`;
const USERS = `
  etcdctl user add root:word
  etcdctl user grant-role root root
  etcdctl user add app:first
  etcdctl role add app
  etcdctl role grant-permission app readwrite /app/ --prefix=true
  etcdctl user grant-role app app
  etcdctl auth enable`;

/** Runs the program of the manual, as if it were started in `folder`. */
function clientOfManual(folder: string, endpoint: string): Client {
  const program = block("secrets/user.json", "js")
    .replace(/^import .*$/gm, "")
    .replace("https://127.0.0.1:2379", endpoint);
  const read = (path: string, encoding?: "utf8") => readFile(join(folder, path), encoding);
  return new Function("connect", "readFile", `${program}; return db;`)(connect, read);
}

const SERVERS = [
  { server: "Quorate", binary: quorate },
  { server: "etcd", binary: etcdBinary },
].flatMap((each) => ["simple", "jwt"].map((tokens) => ({ ...each, tokens })));

test.concurrent.for(SERVERS)("no call fails with $server and $tokens tokens", async ({ binary, tokens }, context) => {
  const { expect, onTestFinished } = context;
  const folder = await mkdtemp(join(tmpdir(), "quorate-rotation-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const env: NodeJS.ProcessEnv = { ETCDCTL_DIAL_TIMEOUT: "60s", ETCDCTL_COMMAND_TIMEOUT: "60s" };
  const shell = async (text: string): Promise<void> => {
    const { code, stderr } = await run("bash", ["-ec", text], { cwd: folder, env });
    expect(code, stderr).toBe(0);
  };
  await symlink(join(root, "bin"), join(folder, "bin"));
  await shell(SETUP);
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  await writeFile(`${folder}/jwt.key`, privateKey.export({ type: "sec1", format: "pem" }));
  await writeFile(`${folder}/jwt.pub`, publicKey.export({ type: "spki", format: "pem" }));
  const jwt = `jwt,sign-method=ES256,priv-key=${folder}/jwt.key,pub-key=${folder}/jwt.pub`;
  const cluster = await createCluster(
    1,
    ({ client }) => [
      `--listen-client-urls=https://127.0.0.1:${client}`,
      `--advertise-client-urls=https://127.0.0.1:${client}`,
      `--cert-file=${folder}/certs/m1/tls.crt`,
      `--key-file=${folder}/certs/m1/tls.key`,
      `--trusted-ca-file=${folder}/certs/m1/trusted-ca.crt`,
      `--auth-token=${tokens === "jwt" ? jwt : tokens}`,
      "--client-cert-auth",
      "--bcrypt-cost=4",
    ],
    binary,
  );
  onTestFinished(() => cluster.destroy());
  const member = cluster.member(0);
  member.start();
  await member.ready();
  const endpoint = `https://${member.endpoint}`;
  Object.assign(env, {
    ETCDCTL_ENDPOINTS: endpoint,
    ETCDCTL_CACERT: "certs/ca.crt",
    ETCDCTL_CERT: "certs/root/tls.crt",
    ETCDCTL_KEY: "certs/root/tls.key",
  });
  await shell(USERS);

  await using db = clientOfManual(folder, endpoint);
  const app = db.namespace("/app/");
  await using lock = await app.lock("lock");
  await using _registration = await app.register("instance", "up");
  await using copy = await app.liveCopy("theme");
  await using watch = await app.watch("theme");
  const changes = watch[Symbol.asyncIterator]();

  const failures: unknown[] = [];
  let calls = 0;
  /** Runs a step under load, until the writers, the watch and the copy have worked after it. */
  const underLoad = async (name: string, step: () => Promise<void>, repeat = false): Promise<void> => {
    let isOver = false;
    const change = changes.next();
    const writers = Array.from({ length: 4 }, async (_, writer) => {
      for (const key = `load/${writer}`; !isOver; calls++) {
        await app.put(key, name, { repeat }).catch((error) => failures.push(error));
        await app.get(key).catch((error) => failures.push(error));
      }
    });
    try {
      await step();
      const enough = calls + 20;
      await until(() => calls >= enough);
    } finally {
      isOver = true;
      await Promise.all(writers);
    }
    expect(failures, name).toEqual([]);
    await app.put("theme", name);
    expect((await change).value).toMatchObject({ value: name });
    await until(() => copy.get("theme")?.value === name);
  };

  await underLoad("second user", async () => {
    await runRecorded(block("etcdctl user grant-role app-2 app"), shell);
    await runRecorded(block("etcdctl user delete app"), shell);
  });
  await underLoad("same user", () =>
    shell(`
      echo third | etcdctl user passwd app-2 --interactive=false
      echo '{"name": "app-2", "password": "third"}' > secrets/user.json`),
  );
  await underLoad("certificate", () => runRecorded(block("mv secrets/tls.new secrets/tls.crt"), shell));
  const restart = async (): Promise<void> => {
    await member.kill();
    member.start();
  };
  await underLoad("new connection", restart, true);
  expect(lock.signal.aborted).toBe(false);
  expect(await app.get("instance")).toMatchObject({ value: "up" });
});

testThatBlocksRan(import.meta.url);
