import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { WebSocket } from "ws";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { newerEtcdBinary } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { GatewaySession } from "./gateway-session.ts";

interface Connect {
  readonly headers?: Record<string, string>;
  readonly protocols?: string[];
}

const PAGE = "http://page.example";
const base64 = (text: string): string => Buffer.from(text).toString("base64");
const key = base64("foo");
const create = JSON.stringify({ create_request: { key } });

/**
 * Sends messages, and returns the given number of responses as objects, without their headers. A missing response is
 * "closed".
 */
function talk(cluster: Cluster, path: string, messages: readonly string[], count: number, connect: Connect = {}) {
  const { headers, protocols = [] } = connect;
  return new Promise<unknown[]>((resolve, reject) => {
    const socket = new WebSocket(`ws://${cluster.member(0).endpoint}${path}`, protocols, { headers });
    const responses: unknown[] = [];
    const receive = (response: unknown): void => {
      if (responses.length < count) responses.push(response);
      if (responses.length < count) return;
      socket.terminate();
      resolve(responses);
    };
    socket.on("open", () => {
      for (const message of messages) socket.send(message);
    });
    socket.on("message", (data) => receive(withoutHeader(String(data))));
    socket.on("close", () => receive("closed"));
    socket.on("unexpected-response", (_request, { statusCode }) => resolve([statusCode]));
    socket.on("error", reject);
  });
}

function withoutHeader(text: string): unknown {
  const plain = text.replace(/\u00a0/g, " ");
  return JSON.parse(plain, (name, value: unknown) => (name === "header" ? undefined : value));
}

/** Requests, and the number of responses to wait for. */
const CONVERSATIONS: readonly (readonly [path: string, messages: readonly string[], count: number])[] = [
  ["/v3/watch", [create, create], 2],
  ["/v3/watch", ['{"create_request":', `{"key":"${key}"}}`, '{"cancel_request":{"watch_id":0}}'], 2],
  ["/v3/lease/keepalive", ['{"ID":5}', '{"ID":"6"}'], 2],
  ["/v3/election/observe", ['{"name":5}'], 2],
  ["/v3beta/kv/range", ['{"key":5}'], 2],
  ["/v3/nothing", ["{}"], 2],
  ["/version", [], 1],
];

describe("WebSockets to the JSON gateway", () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await startCluster(1, [`--cors=${PAGE}`]);
  });
  afterAll(() => cluster?.destroy());

  test("a real etcd answers the same", async () => {
    const etcd = await startForTest(1, [], newerEtcdBinary);
    for (const [path, messages, count] of CONVERSATIONS) {
      const ours = await talk(cluster, path, messages, count);
      expect([path, ours]).toEqual([path, await talk(etcd, path, messages, count)]);
    }
  });

  // etcd waits for the end of the request, which a WebSocket cannot send.
  test("a unary call is answered after its message", async () => {
    expect(await talk(cluster, "/v3/kv/range", [`{"key":"${key}"}`], 2)).toEqual([{}, "closed"]);
  });

  test("pages of other origins are refused", async () => {
    const from = (origin: string) => talk(cluster, "/v3/watch", [create], 1, { headers: { origin } });
    expect(await from("http://foreign.example")).toEqual([403]);
    expect(await from(PAGE)).toEqual([{ result: { created: true } }]);
  });

  test("a watch needs permission; the token is a cookie, a protocol or a header", async () => {
    const session = new GatewaySession(cluster.member(0).endpoint);
    const post = (path: string, body: object) => session.send({ path: `/v3/auth/${path}`, body: JSON.stringify(body) });
    for (const name of ["root", "ann"]) {
      await post("user/add", { name, password: "secret" });
      await post("role/add", { role: name, name });
      await post("user/grant", { user: name, role: name });
    }
    await post("role/grant", { name: "ann", perm: { permType: "READ", key } });
    await post("enable", {});
    const token = await tokenOf(cluster, "ann");
    const other = JSON.stringify({ create_request: { key: base64("other") } });
    const denied = { result: { watch_id: "-1", created: true, canceled: true } };
    expect(await talk(cluster, "/v3/watch", [create], 1)).toMatchObject([denied]);
    for (const connect of [
      { headers: { cookie: `a=b; token=${token}` } },
      { protocols: ["Bearer", token] },
      { headers: { authorization: token } },
    ]) {
      const answers = await talk(cluster, "/v3/watch", [create, other], 2, connect);
      expect(answers).toMatchObject([{ result: { created: true } }, denied]);
    }
  });
});

async function tokenOf(cluster: Cluster, name: string): Promise<string> {
  const body = JSON.stringify({ name, password: "secret" });
  const response = await fetch(`http://${cluster.member(0).endpoint}/v3/auth/authenticate`, { method: "POST", body });
  return ((await response.json()) as { token: string }).token;
}
