import { promises as dns } from "node:dns";
import { afterEach, expect, test, vi } from "vitest";
import { Endpoint } from "../../src/client/endpoint.ts";
import { Endpoints } from "../../src/client/endpoints.ts";
import { connect } from "../../src/client/exports.ts";
import { GrpcJsChannel } from "../../src/client/grpc-js-channel.ts";
import { memberAddresses } from "../../src/client/member-addresses.ts";
import { freePort } from "../support/ports.ts";
import { scriptedMember } from "./scripted-member.ts";

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

test("a request that waits for a connection ends when the client is closed", async () => {
  const options = { keepaliveMs: 10_000, keepaliveTimeoutMs: 5_000, reconnectMs: 50 };
  const address = `127.0.0.1:${await freePort()}`;
  const endpoints = new Endpoints([new Endpoint(address, new GrpcJsChannel(address, options))]);
  const refused = expect(endpoints.connect(Date.now() + 3_600_000)).rejects.toThrow("the client is closed");
  await expect(endpoints.connect(Date.now() + 200)).rejects.toThrow("no member can be reached");
  endpoints.close();
  await refused;
});

test.each([
  ["a:2379,b:2379", ["a:2379", "b:2379"]],
  [
    [" http://a:1 , https://b ", "c"],
    ["http://a:1", "https://b", "https://c"],
  ],
  ["a:2379,::1,https://b:2379", ["https://a:2379", "https://[::1]", "https://b:2379"]],
  ["http://a:1,b", ["http://a:1", "b:2379"]],
  ["127.0.0.1", ["127.0.0.1:2379"]],
  ["::1,[::2],[::3]:4", ["[::1]:2379", "[::2]:2379", "[::3]:4"]],
  ["unix:///a,b,unix:///c", ["unix:///a,b", "unix:///c"]],
  ["unix:/run/a", ["unix:/run/a"]],
  ["481516234299,etcd.1:2,http://etcd.2:3", ["481516234299:2379", "etcd.1:2", "http://etcd.2:3"]],
  ["dns:1,etcd_1:2", ["dns:1", "etcd_1:2"]],
])("the addresses %j are %j", (given, addresses) => {
  expect(memberAddresses(given, false)).toEqual(addresses);
});

test("with options for TLS, a host stands for its https URL", () => {
  expect(memberAddresses("a,b:2379", true)).toEqual(["https://a", "https://b:2379"]);
  expect(() => memberAddresses("a:1,http://b:1", true)).toThrow("http://b:1 does not use TLS");
  expect(() => memberAddresses("a:b", true)).toThrow("is no address of a member");
});

test.each(["a:b", "a:0", "a:65536", "a:", ":2379", "a:1 b:1", "a:1;b:1", "a:1/v3", "ftp://a", 2379])(
  "%j is no address",
  (given) => {
    expect(() => memberAddresses(given, false)).toThrow(`${given} is no address of a member`);
  },
);

test.each([undefined, "", "a:1,"])("%j lacks an address", (given) => {
  expect(() => connect(given as string)).toThrow("the client needs the address of a member");
});

/** Replaces the resolver. Every name is the loopback address while `failure` returns undefined. */
function resolver(failure: () => string | undefined): void {
  for (const name of ["HTTPS_PROXY", "https_proxy"]) vi.stubEnv(name, "");
  vi.spyOn(dns, "lookup").mockImplementation((async () => {
    const code = failure();
    if (code !== undefined) throw Object.assign(new Error(code), { code });
    return [{ address: "127.0.0.1", family: 4 }];
  }) as never);
}

test("unknown hosts fail requests, watches and locks before their timeout", async () => {
  resolver(() => "ENOTFOUND");
  await using db = connect({ endpoints: "a.invalid,http://b.invalid:1", timeoutMs: 3_600_000 });
  const message =
    "no member can be reached: a.invalid:2379: the host a.invalid is unknown; http://b.invalid:1: the host b.invalid is unknown";
  await expect(db.put("a", "1")).rejects.toMatchObject({ name: "RequestError", message, mayBeApplied: false });
  await expect(db.watch("a")).rejects.toThrow(message);
  await expect(db.lock("a")).rejects.toThrow(message);
});

test("a resolver that is down is asked until the timeout", async () => {
  resolver(() => "EAI_AGAIN");
  await using db = connect({ endpoints: "a.invalid", timeoutMs: 300 });
  await expect(db.get("a")).rejects.toThrow("a.invalid:2379: the lookup of a.invalid failed");
});

test("a client uses a name as soon as it exists", async () => {
  await using member = await scriptedMember(() => "answer");
  let failure: string | undefined = "ENOTFOUND";
  resolver(() => failure);
  await using db = connect({ endpoints: `a.invalid:${member.port}`, timeoutMs: 60_000 });
  await expect(db.get("a")).rejects.toThrow("is unknown");
  failure = undefined;
  expect(await db.get("a")).toBeUndefined();
});
