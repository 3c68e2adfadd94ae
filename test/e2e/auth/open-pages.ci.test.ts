/** What the listeners of a member give to a client without a login. */
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { get } from "node:http";
import { connect as connectHttp2, type IncomingHttpHeaders } from "node:http2";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createForTest, directoryForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";

async function start(flagsOf: (ports: { client: number; peer: number }) => string[]) {
  const cluster = await createForTest(1);
  const first = cluster.member(0);
  const member = cluster.replace(first, first.variant(flagsOf({ client: first.clientPort, peer: first.peerPort })));
  await cluster.start();
  return member;
}

async function headersOverHttp2(url: string, headers: Record<string, string>): Promise<IncomingHttpHeaders> {
  const session = connectHttp2(url, { rejectUnauthorized: false });
  onTestFinished(() => session.destroy());
  const [response] = await once(session.request(headers).end(), "response");
  return response;
}

test("each listener refuses foreign origins, and accepts the member's own", async () => {
  const [http, https, metrics, secureMetrics] = await freePorts(4);
  const member = await start(() => [
    "--auto-tls",
    `--listen-client-http-urls=http://127.0.0.1:${http},https://127.0.0.1:${https}`,
    `--listen-metrics-urls=http://127.0.0.1:${metrics},https://127.0.0.1:${secureMetrics}`,
  ]);
  for (const [origin, status] of [
    [`http://${member.endpoint}`, 200],
    [`http://localhost:${http}`, 200],
    [`https://${member.endpoint}`, 403],
    ["http://127.0.0.1:1", 403],
    ["http://127.0.0.1", 403],
    ["https://news.example", 403],
    ["null", 403],
    ["", 403],
  ] as const) {
    const statuses: unknown[] = [];
    for (const port of [http, metrics])
      statuses.push((await fetch(`http://127.0.0.1:${port}/livez`, { headers: { origin } })).status);
    for (const port of [https, secureMetrics])
      statuses.push((await headersOverHttp2(`https://127.0.0.1:${port}`, { ":path": "/livez", origin }))[":status"]);
    const put = { ":method": "POST", ":path": "/v3/maintenance/status", origin };
    statuses.push((await headersOverHttp2(`https://127.0.0.1:${https}`, put))[":status"]);
    expect([origin, statuses]).toEqual([origin, Array(5).fill(status)]);
  }
  const call = { ":method": "POST", ":path": "/etcdserverpb.KV/Range", "content-type": "application/grpc" };
  const refused = await headersOverHttp2(`http://${member.endpoint}`, { ...call, origin: "https://news.example" });
  expect(refused).toMatchObject({ "grpc-status": "7", "grpc-message": expect.stringContaining("--cors") });
});

test("the peer port serves members and Patroni, which use a host name", async () => {
  const member = await start(() => []);
  // These are the headers of Quorate, of Go's client, and of Python's.
  for (const [path, headers] of [
    ["/raft/probing", {}],
    ["/raft/probing", { "accept-encoding": "gzip" }],
    ["/members", { "accept-encoding": "identity" }],
  ] as const) {
    const request = get(member.peerUrl + path, { headers: { ...headers, host: "one.example:2380" } });
    const [response] = await once(request, "response");
    expect(response.resume().statusCode).toBe(200);
  }
});

test("no page and no log shows a password of the command line, and only its owner reads a log file", async () => {
  const log = join(directoryForTest(), "log");
  const member = await start(({ client, peer }) => [
    ...["-discovery-password", "secret-1", "--discovery-password=secret-2", "-discovery-user=ann:secret-3"],
    ...["--discovery-proxy", "http://ann:secret@4@127.0.0.1:1"],
    `--advertise-client-urls=http://ann:secret-5@127.0.0.1:${client}`,
    `--listen-peer-urls=http://ann:secret-6@127.0.0.1:${peer}`,
    `--log-outputs=stderr,${log}`,
    "--enable-pprof",
  ]);
  const pageAt = async (path: string) => (await fetch(`http://${member.endpoint}/${path}`)).text();
  for (const path of ["debug/vars", "debug/pprof/cmdline", "metrics", "metrics/source", "metrics/condition"])
    expect([path, await pageAt(path)]).toEqual([path, expect.not.stringContaining("secret")]);
  expect(JSON.parse(await pageAt("debug/vars")).cmdline).toEqual(
    expect.arrayContaining([`--name=${member.name}`, "--discovery-password=(hidden)", "--discovery-user=ann"]),
  );
  await member.kill("SIGTERM");
  expect(readFileSync(log, "utf8")).toContain("http://(hidden)@127.0.0.1");
  expect(readFileSync(log, "utf8")).not.toMatch(/secret[-@]/);
  expect(statSync(log).mode & 0o777).toBe(0o600);
});
