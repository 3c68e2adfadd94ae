/** Kubernetes' API server on members with a quota for its events. */
import { spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { until } from "../../support/until.ts";

const EVENTS = 20;

async function startApiServer(directory: string, endpoints: readonly string[]) {
  const [port] = await freePorts(1);
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  writeFileSync(join(directory, "accounts.key"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(join(directory, "users.csv"), "token,admin,admin,system:masters\n");
  const flags = [
    `--etcd-servers=${endpoints.map((endpoint) => `http://${endpoint}`)}`,
    ...["--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", `--secure-port=${port}`, "--cert-dir=."],
    ...["--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24", "--token-auth-file=users.csv"],
    ...["--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key"],
    "--service-account-issuer=https://127.0.0.1",
  ];
  const child = spawn("kube-apiserver", flags, { cwd: directory, stdio: "ignore" });
  await once(child, "spawn");
  onTestFinished(() => void child.kill("SIGKILL"));
  return async (method: string, path: string, body?: object) => {
    const headers = { authorization: "Bearer token", "content-type": "application/json" };
    const sent = request({ host: "127.0.0.1", port, method, path, headers, rejectUnauthorized: false });
    const [response] = await once(sent.end(JSON.stringify(body)), "response");
    return { status: response.statusCode, body: await text(response) };
  };
}

test("Kubernetes creates other objects while its events are full", { timeout: 300_000 }, async () => {
  const cluster = await startForTest(3, [`--prefix-quota=/registry/events/=${EVENTS}keys`]);
  const api = await startApiServer(cluster.directory, cluster.endpoints);
  const statusOf = async (path: string) => (await api("GET", path).catch(() => undefined))?.status;
  await until("the API server is ready", async () => (await statusOf("/readyz")) === 200, 200_000);
  const space = "/api/v1/namespaces/default";
  await until("its namespace exists", async () => (await statusOf(space)) === 200);
  const createEvent = (name: string) =>
    api("POST", `${space}/events`, { metadata: { name }, involvedObject: { kind: "Pod", namespace: "default" } });

  const answers = [];
  for (let n = 0; n < 2 * EVENTS; n++) answers.push(await createEvent(`event-${n}`));
  expect(answers[0]?.status).toBe(201);
  expect(answers.at(-1)?.body).toContain("the quota of the prefix");
  // A member may not have applied the last write yet when it checks the next.
  expect(answers.filter(({ status }) => status === 201).length).toBeLessThanOrEqual(EVENTS + 2);

  expect((await api("POST", `${space}/configmaps`, { metadata: { name: "a" } })).status).toBe(201);
  expect((await api("POST", "/api/v1/namespaces", { metadata: { name: "b" } })).status).toBe(201);
  expect(await statusOf("/readyz")).toBe(200);
  expect((await api("DELETE", `${space}/events`)).status).toBe(200);
  expect((await createEvent("later")).status).toBe(201);
});
