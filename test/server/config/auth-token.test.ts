import { describe, expect, test } from "vitest";
import { parseAuthToken } from "../../../src/server/config/auth-token.ts";

describe("--auth-token", () => {
  test("simple, with options that are ignored as in etcd", () => {
    expect(parseAuthToken("simple")).toEqual({ kind: "simple" });
    expect(parseAuthToken("simple,ttl=3m")).toEqual({ kind: "simple" });
  });

  test("A-6: jwt with all options, and with the default time-to-live", () => {
    expect(parseAuthToken("jwt,sign-method=RS256,priv-key=/a b/k.pem,pub-key=p.pem,ttl=90s")).toEqual({
      kind: "jwt",
      method: "RS256",
      ttlMs: 90_000,
      privateKeyFile: "/a b/k.pem",
      publicKeyFile: "p.pem",
    });
    expect(parseAuthToken("jwt,sign-method=EdDSA,pub-key=p.pem")).toEqual({
      kind: "jwt",
      method: "EdDSA",
      ttlMs: 300_000,
      privateKeyFile: undefined,
      publicKeyFile: "p.pem",
    });
  });

  test.each([
    ["", "neither simple nor jwt"],
    ["JWT,sign-method=RS256", "neither simple nor jwt"],
    ["jwt", "sign-method must be one of HS256"],
    ["jwt,sign-method=none,priv-key=k", "sign-method must be one of HS256"],
    ["jwt,sign-method=RS256,priv-key", "'priv-key' is not NAME=VALUE"],
    ["jwt,sign-method=RS256,priv-key=a=b", "'priv-key=a=b' is not NAME=VALUE"],
    ["jwt,sign-method=RS256,sign-method=RS256", "sign-method is there twice"],
    ["jwt,sign-method=RS256,ttl=5", "not a duration"],
    ["jwt,sign-method=RS256,ttl=-5m", "not a duration"],
    ["jwt,sign-method=RS256,ttl=0s", "ttl must be at least 1s"],
  ])("refuses %j", (text, why) => {
    expect(() => parseAuthToken(text)).toThrow(why);
  });
});
