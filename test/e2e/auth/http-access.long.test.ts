import { type IncomingHttpHeaders, request } from "node:http";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { OWN_HEADERS } from "../api/gateway-session.ts";

interface Answer {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

const PAGE = "http://page.example:8080";
const FLAGS = ["--host-whitelist=127.0.0.1,good.example", `--cors=${PAGE},https://other.example:443`];
const RANGE = "/v3/kv/range";

/** Requests that a browser or a script sends, and the status of each. */
const REQUESTS: readonly (readonly [method: string, path: string, headers: Record<string, string>, status: number])[] =
  [
    ["GET", "/version", {}, 200],
    ["GET", "/version", { host: "good.example:99" }, 200],
    ["GET", "/version", { host: "good.example" }, 200],
    ["GET", "/version", { host: "GOOD.example" }, 421],
    ["GET", "/version", { host: "foreign.example:2379" }, 421],
    ["GET", "/version", { host: "[::1]:2379" }, 421],
    ["GET", "/version", { host: "a:b:c" }, 421],
    ["POST", RANGE, { host: "foreign.example" }, 421],
    ["OPTIONS", RANGE, { host: "foreign.example", origin: PAGE }, 421],
    ["POST", RANGE, { origin: PAGE }, 200],
    ["POST", RANGE, { origin: "http://foreign.example" }, 403],
    ["OPTIONS", RANGE, { origin: PAGE, "access-control-request-method": "POST" }, 200],
    ["OPTIONS", RANGE, { origin: "http://foreign.example", "access-control-request-method": "POST" }, 403],
    ["OPTIONS", "/nothing", { origin: PAGE }, 200],
    ["OPTIONS", "/version", {}, 200],
  ];

function send(cluster: Cluster, method: string, path: string, headers: Record<string, string>): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const url = `http://${cluster.member(0).endpoint}${path}`;
    const sending = request(url, { method, headers, agent: false }, async (response) =>
      resolve({ status: response.statusCode, headers: response.headers, body: await text(response) }),
    );
    sending.on("error", reject).end(method === "POST" ? '{"key":"YQ=="}' : undefined);
  });
}

/** Without what depends on the time, the connection, the version and the cluster. */
function comparable({ status, headers, body }: Answer): unknown {
  const kept = Object.fromEntries(Object.entries(headers).filter(([name]) => !OWN_HEADERS.includes(name)));
  return { status, headers: kept, body: status === 200 ? "" : body };
}

describe("--host-whitelist and --cors", () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await startCluster(1, FLAGS);
  });
  afterAll(() => cluster?.destroy());

  test("foreign hosts and pages are refused, and the listed pages may read responses", async () => {
    for (const [method, path, headers, status] of REQUESTS) {
      const answer = await send(cluster, method, path, headers);
      expect([method, path, headers, answer.status]).toEqual([method, path, headers, status]);
      const allowed = status === 200 && headers["origin"] === PAGE ? PAGE : undefined;
      expect(answer.headers["access-control-allow-origin"]).toBe(allowed);
    }
    const lines = cluster.member(0).log.split("to prevent DNS rebinding attacks").length - 1;
    expect(lines).toBeGreaterThan(0);
    expect(lines, "not each of them is logged").toBeLessThan(REQUESTS.filter((request) => request[3] === 421).length);
  });

  test("a real etcd answers the same, except that it refuses no page", async () => {
    const etcd = await startForTest(1, FLAGS, etcdBinary);
    for (const [method, path, headers] of REQUESTS.filter((request) => request[3] !== 403)) {
      const [ours, theirs] = [await send(cluster, method, path, headers), await send(etcd, method, path, headers)];
      expect([method, path, headers, comparable(ours)]).toEqual([method, path, headers, comparable(theirs)]);
    }
  });
});
