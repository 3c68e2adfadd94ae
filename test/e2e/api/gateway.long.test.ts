import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { ReadableStream } from "node:stream/web";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { gatewayRoutes } from "../../../src/server/client-port/json/gateway-routes.ts";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { etcdBinary, newerEtcdBinary } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { gatewayRequests } from "./gateway-requests.ts";
import { GatewaySession } from "./gateway-session.ts";

interface Answer {
  readonly status: number;
  readonly text: string;
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const [foo, bar] = [base64("foo"), base64("bar")];

async function post(cluster: Cluster, path: string, body: string): Promise<Answer> {
  const response = await fetch(`http://${cluster.member(0).endpoint}${path}`, { method: "POST", body });
  return { status: response.status, text: await response.text() };
}

describe("the JSON gateway", () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await startCluster(1);
  });
  afterAll(() => cluster?.destroy());

  test("answers every route like that of a real etcd", async () => {
    const [own, etcd] = [await startForTest(1, ["--cors=*"]), await startForTest(1, [], newerEtcdBinary)];
    const [ours, theirs] = [own, etcd].map((each) => new GatewaySession(each.member(0).endpoint));
    for (const request of gatewayRequests) {
      expect.soft([request, await ours?.send(request)]).toEqual([request, await theirs?.send(request)]);
    }
  });

  test("a member that reports 3.5 has the fields of that version in its errors", async () => {
    const errorsOf = async (each: Cluster): Promise<unknown[]> => {
      const login = await post(each, "/v3/auth/authenticate", '{"name":"ann","password":"secret"}');
      const request = { method: "POST", headers: { "grpc-timeout": "200m" }, body: JSON.stringify({ name: foo }) };
      const stream = await fetch(`http://${each.member(0).endpoint}/v3/election/observe`, request);
      const { error } = JSON.parse(await stream.text());
      return [login, error.grpc_code, error.http_code, error.http_status];
    };
    const ours = await errorsOf(await startForTest(1, ["--etcd-version=3.5"]));
    expect(ours.slice(1)).toEqual([4, 504, "Gateway Timeout"]);
    // etcd's server can notice the deadline before its gateway does, and then reports another code.
    const etcd = await startForTest(1, [], etcdBinary);
    await expect.poll(() => errorsOf(etcd), { timeout: 30_000 }).toEqual(ours);
  });

  test("the requests of that comparison cover all routes", () => {
    const paths = new Set(gatewayRequests.map(({ path }) => path));
    expect([...gatewayRoutes.keys()].filter((path) => !paths.has(path))).toEqual([]);
  });

  test("a watch sends a line for each response, until the client goes", async () => {
    const key = base64("watched");
    const response = await fetch(`http://${cluster.member(0).endpoint}/v3/watch`, {
      method: "POST",
      body: JSON.stringify({ create_request: { key } }),
    });
    const input = Readable.fromWeb(response.body as ReadableStream);
    const lines = createInterface({ input })[Symbol.asyncIterator]();
    const next = async (): Promise<unknown> => JSON.parse((await lines.next()).value).result;
    expect(await next()).toMatchObject({ created: true });
    await post(cluster, "/v3/kv/put", JSON.stringify({ key, value: bar }));
    expect(await next()).toMatchObject({ events: [{ kv: { key, value: bar } }] });
    input.destroy();
  });

  test("a response of many megabytes arrives completely", async () => {
    const value = "x".repeat(1_000_000);
    for (let n = 0; n < 20; n++) await cluster.client().put(`large${n}`, value);
    const range = JSON.stringify({ key: base64("large"), range_end: base64("largf") });
    const { kvs } = JSON.parse((await post(cluster, "/v3/kv/range", range)).text) as { kvs: { value: string }[] };
    expect(kvs.map((kv) => Buffer.from(kv.value, "base64").toString() === value)).toEqual(Array(20).fill(true));
  });

  test("requests that are no JSON, too long, or broken off change nothing, and the member goes on", async () => {
    const statuses = await Promise.all(
      ["{", "[]", '{"key":5}', "nonsense", `{"key":"${"A".repeat(4_000_000)}"}`].map(
        async (body) => (await post(cluster, "/v3/kv/put", body)).status,
      ),
    );
    expect(statuses).toEqual([400, 400, 400, 400, 429]);
    expect((await post(cluster, "/v3/watch", '{"create_request":5}')).text).toContain('"code":3');
    expect((await post(cluster, "/v3/kv/range", JSON.stringify({ key: foo }))).status).toBe(200);
  });

  test.each([
    ["the JSON text of a request is longer than 8388608 bytes", `{"key":"${foo}","value":"${"A".repeat(9_000_000)}"}`],
    ["a request in JSON has more than 2097152 bytes outside its strings", `{"key":"${foo}",${" ".repeat(3_000_000)}}`],
  ])("a request is read to its end, and refused: %s", async (reason, body) => {
    const text = JSON.stringify({ code: 8, message: `quorate: ${reason}` });
    expect(await post(cluster, "/v3/kv/put", body)).toEqual({ status: 429, text });
  });

  test("a client that goes while it sends or reads is no error of the member", async () => {
    const member = cluster.member(0);
    const value = "x".repeat(1_000_000);
    for (let n = 0; n < 10; n++) await cluster.client(member).put(`left${n}`, value);
    const head = "POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nContent-Length:";
    const whole = JSON.stringify({ key: base64("left"), range_end: base64("leg") });
    for (const [length, body] of [
      [1_000, '{"key":"'],
      [whole.length, whole],
    ] as const) {
      const socket = connect(member.clientPort, "127.0.0.1");
      socket.write(`${head} ${length}\r\n\r\n${body}`);
      if (length === whole.length) await once(socket, "data");
      else await once(socket, "connect");
      socket.destroy();
      await once(socket, "close");
    }
    // The member has seen both ends when a later connection has been served, and a later request.
    for (let n = 0; n < 3; n++) await post(cluster, "/v3/kv/range", JSON.stringify({ key: foo }));
    expect(member.log).not.toContain("failed to serve");
  });

  test("can be switched off", async () => {
    const without = await startForTest(1, ["--enable-grpc-gateway=false"]);
    expect((await post(without, "/v3/kv/range", "{}")).status).toBe(404);
  });
});
