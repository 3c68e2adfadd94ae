import { expect, test } from "vitest";
import { formatAddress, isSamePlace, isSecureUrl, parseAddress } from "../../../src/platform/network/address.ts";

test.each([
  ["http://127.0.0.1:2379", { kind: "tcp", isSecure: false, host: "127.0.0.1", port: 2379 }],
  ["HTTPS://a.example", { kind: "tcp", isSecure: true, host: "a.example", port: 443 }],
  ["http://481516234299:2379", { kind: "tcp", isSecure: false, host: "481516234299", port: 2379 }],
  ["https://ann:a@b@Etcd.1/path", { kind: "tcp", isSecure: true, host: "etcd.1", port: 443 }],
  ["http://[::1]:1", { kind: "tcp", isSecure: false, host: "::1", port: 1 }],
  ["unix:///run/a.sock", { kind: "unix", isSecure: false, path: "/run/a.sock" }],
  ["unixs:///run/a%20b%.sock", { kind: "unix", isSecure: true, path: "/run/a%20b%.sock" }],
  ["unix:///run/a%20b.sock?x#y", { kind: "unix", isSecure: false, path: "/run/a b.sock" }],
  // As in etcd, a name and a port are a file in the working directory. The port has no limit.
  ["unix://localhost:123450", { kind: "unix", isSecure: false, path: "localhost:123450" }],
])("%s", (url, address) => {
  expect(parseAddress(url)).toEqual(address);
  expect(isSecureUrl(url)).toBe(address.isSecure);
});

test.each([
  "",
  "a:1",
  "http://",
  "ftp://a:1",
  "http://a:99999",
  "unix://",
  "unixes://a",
  "http://10.0.0.256:1",
  "http://etcd.1:99999",
  "http://a b.1",
])("%j has no address", (url) => {
  expect(parseAddress(url)).toBeUndefined();
  expect(isSecureUrl(url)).toBe(false);
});

test("schemes do not matter for the place", () => {
  expect(isSamePlace("http://a:1", "https://A:1")).toBe(true);
  expect(isSamePlace("http://a:1", "http://a:2")).toBe(false);
  expect(isSamePlace("unix:///a", "unixs:///a")).toBe(true);
  expect(isSamePlace("x", "x")).toBe(false);
  expect(formatAddress({ kind: "unix", isSecure: true, path: "/a" })).toBe("/a");
});

test("an international host name stays valid when the code is optimized", () => {
  let refused = 0;
  for (let i = 0; i < 50_000; i++) if (parseAddress("http://bücher.example:2380") === undefined) refused++;
  expect(refused).toBe(0);
});
