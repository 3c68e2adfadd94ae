import { once } from "node:events";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { beforeEach, describe, expect, it } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../src/api/errors.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { createRoutes } from "../../../src/server/client-port/routes.ts";
import { FakeServer } from "../services/fake-server.ts";
import { env, openPort, type Port, RawClient, recordingLogger } from "./rpc/harness.ts";

let fake: FakeServer;
let port: Port;
async function open(cors: readonly string[] = ["*"]): Promise<void> {
  const routes = createRoutes(fake.server, {
    env,
    logger: recordingLogger(),
    metrics: async () => "up 1\n",
    observer: new Observer(),
    profilesUntil: undefined,
    requestTimeoutMs: 7_000,
    cors,
    publicFlags: [],
  });
  port = await openPort([], { http: routes });
}
beforeEach(async () => {
  fake = await FakeServer.open();
  await open();
});

async function get(path: string, method = "GET", headers: Record<string, string> = {}, body = "") {
  const request = httpRequest({ host: "127.0.0.1", port: port.port, path, method, headers }).end(body);
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return { status: response.statusCode, body: await text(response), headers: response.headers };
}

const activate = (type: number): void => {
  const action = AlarmRequestAlarmAction.ACTIVATE;
  fake.session.answer({ alarm: { action, alarm: type, memberID: fake.server.memberId } });
};

describe("/version", () => {
  it("returns the versions of etcd and of Quorate", async () => {
    const { status, body, headers } = await get("/version");
    expect(status).toBe(200);
    expect(headers["content-type"]).toBe("application/json");
    expect(body).toMatch(
      /^\{"etcdserver":"3.6.14","etcdcluster":"3.6.0","storage":"3.6.0","quorate":"\d+\.\d+\.\d+(-[\w.-]+)?"\}$/,
    );
  });

  it("reports an unknown cluster version", async () => {
    fake.version = undefined;
    expect((await get("/version")).body).toContain('"etcdcluster":"not_decided","storage":"unknown"');
  });
});

describe("/health", () => {
  const healthy = '{"health":"true","reason":""}';
  const sick = (reason: string): string => `${JSON.stringify({ health: "false", reason })}\n`;

  it("is true after a linearizable read", async () => {
    const { status, body, headers } = await get("/health");
    expect([status, body, headers["content-type"]]).toEqual([200, healthy, "text/plain; charset=utf-8"]);
    expect(fake.asked).toEqual(["readBarrier"]);
  });

  it("reports a missing leader and a failed read; serializable skips both", async () => {
    fake.barrierError = errors.timeout;
    expect(await get("/health")).toMatchObject({
      status: 503,
      body: sick("RANGE ERROR:etcdserver: request timed out"),
    });
    fake.status.leader = 0n;
    expect(await get("/health")).toMatchObject({ status: 503, body: sick("RAFT NO LEADER") });
    expect(await get("/health?serializable=true")).toMatchObject({ status: 200, body: healthy });
    expect(await get("/health?serializable=yes")).toMatchObject({ status: 503 });
  });

  it("reports alarms, except for excluded ones", async () => {
    activate(AlarmType.CORRUPT);
    activate(AlarmType.NOSPACE);
    expect(await get("/health")).toMatchObject({ status: 503, body: sick("ALARM NOSPACE") });
    expect(await get("/health?exclude=NOSPACE")).toMatchObject({ status: 503, body: sick("ALARM CORRUPT") });
    expect(await get("/health?exclude=NOSPACE&exclude=CORRUPT")).toMatchObject({ status: 200, body: healthy });
    expect(await get("/health?serializable=true")).toMatchObject({ status: 503 });
  });
});

describe("/livez and /readyz", () => {
  it("are ok on a working member", async () => {
    expect(await get("/livez")).toMatchObject({ status: 200, body: "ok\n" });
    expect(await get("/readyz")).toMatchObject({ status: 200, body: "ok\n" });
    expect((await get("/livez?verbose")).body).toBe("[+]serializable_read ok\nok\n");
    const lines = (await get("/readyz?verbose")).body.split("\n").filter((line) => line !== "");
    expect(lines.slice(0, -1).sort()).toEqual([
      "[+]data_corruption ok",
      "[+]linearizable_read ok",
      "[+]non_learner ok",
      "[+]serializable_read ok",
    ]);
    expect(lines.at(-1)).toBe("ok");
  });

  it("readyz lists the failed checks; livez does not need a quorum", async () => {
    fake.barrierError = errors.timeout;
    const { status, body } = await get("/readyz");
    expect(status).toBe(503);
    expect(body).toContain("[-]linearizable_read failed: etcdserver: request timed out\n");
    expect(body).toContain("[+]serializable_read ok\n");
    expect(await get("/readyz?exclude=linearizable_read")).toMatchObject({ status: 200, body: "ok\n" });
    expect(await get("/livez")).toMatchObject({ status: 200 });
  });

  it("NOSPACE does not fail readyz; CORRUPT does, and so does a learner", async () => {
    activate(AlarmType.NOSPACE);
    expect(await get("/readyz")).toMatchObject({ status: 200 });
    activate(AlarmType.CORRUPT);
    expect((await get("/readyz")).body).toContain("[-]data_corruption failed: alarm activated: CORRUPT\n");
    fake.members = fake.members.map((member) => ({ ...member, role: "learner" as const }));
    expect((await get("/readyz/non_learner")).body).toBe("[-]non_learner failed: not supported for learner\n\n");
  });

  it("name a full disk, which fails only /health", async () => {
    const text = "the disk of this member is full";
    fake.problems = [{ kind: "full-disk", text }];
    expect(await get("/health")).toMatchObject({ status: 503, body: expect.stringContaining(`"NOSPACE: ${text}"`) });
    expect(await get("/readyz?verbose")).toMatchObject({ status: 200, body: expect.stringContaining(text) });
    expect(await get("/readyz")).toMatchObject({ status: 200, body: "ok\n" });
    activate(AlarmType.NOSPACE);
    expect((await get("/health")).body).toContain(`"ALARM NOSPACE: ${text}"`);
    expect(await get("/health?exclude=NOSPACE&serializable=true")).toMatchObject({ status: 200 });
    expect(await get("/livez")).toMatchObject({ status: 200 });
  });

  it("serve single checks; unknown ones are not found", async () => {
    expect(await get("/readyz/serializable_read")).toMatchObject({ status: 200, body: "ok\n" });
    expect((await get("/livez/serializable_read?verbose")).body).toBe("[+]serializable_read ok\nok\n");
    expect(await get("/livez/linearizable_read")).toMatchObject({ status: 404, body: "404 page not found\n" });
  });
});

describe("/metrics", () => {
  it("answers every method, as monitors use HEAD", async () => {
    expect(await get("/metrics", "HEAD")).toMatchObject({ status: 200, body: "" });
    expect(await get("/metrics", "POST")).toMatchObject({ status: 200, body: (await get("/metrics")).body });
  });

  it("is compressed for clients that accept it", async () => {
    const { body } = await get("/metrics");
    // This client of Node decompresses the response.
    const response = await fetch(`http://127.0.0.1:${port.port}/metrics`, { headers: { "accept-encoding": "gzip" } });
    expect([response.headers.get("content-encoding"), await response.text()]).toEqual(["gzip", body]);
    expect((await get("/metrics", "GET", { "accept-encoding": "br, identity" })).body).toBe(body);
  });
});

describe("other requests", () => {
  it("unknown paths are not found, and other methods are not allowed", async () => {
    for (const path of ["/", "/v3/kv/range", "/health/", "/%00"]) {
      expect(await get(path)).toMatchObject({ status: 404, body: "404 page not found\n" });
    }
    for (const method of ["POST", "PUT", "DELETE"]) {
      const { status, body, headers } = await get("/health", method);
      expect([status, body, headers["allow"]]).toEqual([405, "Method Not Allowed\n", "GET"]);
    }
    expect((await get("/version", "HEAD")).status).toBe(405);
  });

  it("every response has the CORS headers; OPTIONS returns 200 everywhere", async () => {
    for (const reply of [await get("/version"), await get("/nowhere"), await get("/nowhere", "OPTIONS")]) {
      expect(reply.headers).toMatchObject({
        "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
        "access-control-allow-origin": "*",
        "access-control-allow-headers": "accept, content-type, authorization",
      });
    }
    expect(await get("/nowhere", "OPTIONS")).toMatchObject({ status: 200, body: "" });
  });

  it("only allowed origins get CORS headers", async () => {
    await open(["https://ok.example"]);
    const allowed = await get("/version", "GET", { origin: "https://ok.example" });
    expect(allowed.headers["access-control-allow-origin"]).toBe("https://ok.example");
    const other = await get("/version", "GET", { origin: "https://other.example" });
    expect(other.headers["access-control-allow-origin"]).toBeUndefined();
    expect(other.status).toBe(200);
  });

  it.each([
    ["//version", "/version"],
    ["/v3/./kv//range?a=//b", "/v3/kv/range?a=//b"],
    ["/a/%2e%2e/x%20y%3Fz/", "/x%20y%3Fz/"],
    ["//\\host.example", "/%5Chost.example"],
  ])("redirects %s to the clean path", async (path, location) => {
    const { status, headers, body } = await get(path);
    expect([status, headers["location"]]).toEqual([301, location]);
    expect(body).toBe(`<a href="${location}">Moved Permanently</a>.\n\n`);
    expect(await get(path, "POST", {}, "{}")).toMatchObject({ status: 301, body: "" });
  });

  it("serves a whole URL, and the next request after a body that is not needed", async () => {
    const client = new RawClient(port);
    const head = `GET http://127.0.0.1:${port.port}/version HTTP/1.1\r\nHost: x\r\n`;
    client.socket.write(`${head}Content-Length: 2\r\n\r\n{}${head}Connection: close\r\n\r\n`);
    await client.closed;
    expect(String(client.received).match(/HTTP\/1.1 200 OK/g)).toHaveLength(2);
  });

  it("does not wait for a request body that is not needed, and does not store it", async () => {
    const client = new RawClient(port);
    client.socket.write("GET /version HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000000\r\n\r\nabc");
    await client.closed;
    expect(String(client.received)).toMatch(/^HTTP\/1.1 200 OK\r\n/);
    expect(String(client.received)).toMatch(/\r\nConnection: close\r\n/i);
    expect((await get("/version")).status).toBe(200);
  });

  it("returns 500 when a handler throws, and logs the reason, which the client does not get", async () => {
    port = await openPort([], {
      http: () => {
        throw new Error("secret");
      },
    });
    expect(await get("/")).toMatchObject({ status: 500, body: "Internal Server Error\n" });
    expect(JSON.stringify(port.logger.lines)).toContain("secret");
  });
});
