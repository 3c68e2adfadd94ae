import { expect, test } from "vitest";
import { proxyFor } from "../../src/client/proxy.ts";

const remote = { host: "db.example.test", port: 2379 };

test.each([
  [{ https_proxy: "http://proxy:3128" }, "proxy:3128", undefined],
  [{ HTTPS_PROXY: "first:1", https_proxy: "second:2" }, "first:1", undefined],
  [{ HTTPS_PROXY: "", https_proxy: "[fd00::1]:2" }, "[fd00::1]:2", undefined],
  [{ https_proxy: "http://ann:a%40b%@proxy/" }, "proxy:80", "ann:a@b%"],
  [{ https_proxy: "https://ann@proxy" }, "proxy:443", "ann:"],
])("%o names the proxy %s", (env, address, credentials) => {
  expect(proxyFor(remote, env)).toEqual({ address, credentials });
});

test.each([{}, { http_proxy: "proxy:1", HTTP_PROXY: "proxy:1", grpc_proxy: "proxy:1" }, { https_proxy: "a b:c" }])(
  "%o names no proxy",
  (env) => expect(proxyFor(remote, env)).toBeUndefined(),
);

test.each([
  ["localhost", "", true],
  ["127.1.2.3", "", true],
  ["::1", "", true],
  ["::ffff:7f00:1", "", true],
  ["db.example.test", "", false],
  ["db.example.test", "other,,", false],
  ["db.example.test", "*", true],
  ["db.example.test", "other, Example.Test", true],
  ["db.example.test", "ample.test", false],
  ["db.example.test", "*.example.test", true],
  ["db.example.test", ".db.example.test", false],
  ["db.example.test", "db.example.test:2379", true],
  ["db.example.test", "db.example.test:2380", false],
  ["10.0.0.11", "10.0.0.0/24", true],
  ["10.0.1.11", "10.0.0.0/24", false],
  ["10.0.0.11", "10.0.0.0/33", false],
  ["10.0.0.11", "0.0.11", false],
  ["10.0.0.11", "10.0.0.11:2379", true],
  ["fd00::1", "fd00::/64", true],
  ["fd00::1", "fd00:0::1", true],
  ["fd00::1", "[fd00::1]:2379", true],
  ["fd00::1", "[fd00::1]:2380", false],
])("%s with no_proxy=%s is reached directly: %s", (host, exceptions, isDirect) => {
  for (const name of ["no_proxy", "NO_PROXY"]) {
    expect(proxyFor({ host, port: 2379 }, { https_proxy: "proxy:1", [name]: exceptions }) === undefined).toBe(isDirect);
  }
});
