import { expect, test } from "vitest";
import type { RegistryConfig } from "../../../src/server/config/discovery.ts";
import { config } from "./parse.ts";

function registry(...flags: string[]): RegistryConfig {
  const { discovery } = config(["--discovery-token=t", ...flags]);
  if (discovery?.kind !== "registry") throw new Error(`no registry in ${flags.join(" ")}`);
  return discovery;
}

test("without the flags, only --initial-cluster counts", () => {
  expect(config([]).discovery).toBeUndefined();
  expect(config(["--discovery-srv="]).discovery).toBeUndefined();
});

test("the members are in one place", () => {
  const places = ["--initial-cluster=default=http://localhost:2380", "--discovery-srv=x", "--discovery-endpoints=x:1"];
  for (const one of places) {
    for (const other of places.filter((place) => place !== one)) {
      expect(() => config([one, other, "--discovery-token=t"])).toThrow(
        "multiple discovery or bootstrap flags are set",
      );
    }
  }
});

test("a registry needs a token, which is also that of the cluster", () => {
  for (const flag of ["--discovery-token=t", "--discovery-endpoints=x:1"]) {
    expect(() => config([flag])).toThrow("both --discovery-token and --discovery-endpoints must be set");
  }
  const flags = ["--discovery-token=t", "--discovery-endpoints=x:1", "--initial-cluster-token=other"];
  expect(config(flags).initialClusterToken).toBe("t");
});

test("an endpoint without a scheme uses TLS if another flag or endpoint says so", () => {
  const endpoints = "--discovery-endpoints=a:1, http://b:2,a:1,unix:///run/d";
  const others = ["http://b:2", "unix:///run/d"];
  expect(registry(endpoints).endpoints).toEqual(["http://a:1", ...others]);
  expect(registry(`${endpoints},https://c:3`).endpoints).toEqual(["https://a:1", ...others, "https://c:3"]);
  for (const flag of ["insecure-transport=false", "insecure-skip-tls-verify", "cacert=ca.crt"]) {
    expect(registry(endpoints, `--discovery-${flag}`).endpoints).toEqual(["https://a:1", ...others]);
  }
  expect(() => registry("--discovery-endpoints=a:1,")).toThrow("must not contain empty endpoints");
  for (const wrong of ["a", "http://a", "ftp://a:1", "a:1/b"]) {
    expect(() => registry(`--discovery-endpoints=${wrong}`)).toThrow("not a client URL such as");
  }
  expect(() => registry(endpoints, "--discovery-cert=a.crt")).toThrow("only useful together");
});

test("the password is in its own flag or after the name, and is not logged", () => {
  const endpoints = "--discovery-endpoints=a:1";
  expect(registry(endpoints).user).toBeUndefined();
  expect(registry(endpoints, "--discovery-user=ann:se:cret").user).toEqual({ name: "ann", password: "se:cret" });
  const apart = ["--discovery-user=ann:b", "--discovery-password=secret"];
  expect(registry(endpoints, ...apart).user).toEqual({ name: "ann:b", password: "secret" });
  for (const flags of [["--discovery-user=ann:secret"], apart]) {
    expect(JSON.stringify(config(flags).settings)).not.toContain("secret");
  }
});

test("the configuration file has etcd's sections", () => {
  const file = `
discovery-config:
  token: t
  client:
    endpoints: [a:1, b:2]
    dial-timeout: 1000000000
    request-timeout: 3000000000
    keepalive-time: 20000000000
    secure: { insecure-transport: false, cacert: ca.crt }
    auth: { username: ann, password: secret }
    max-request-bytes: 7
`;
  const { discovery, warnings } = config(["--config-file=q.yaml"], {}, file);
  expect(discovery).toMatchObject({
    kind: "registry",
    token: "t",
    endpoints: ["https://a:1", "https://b:2"],
    timeoutMs: 4_000,
    keepaliveMs: 20_000,
    user: { name: "ann", password: "secret" },
    tls: { files: { trustedCa: { flag: "discovery-cacert", path: "ca.crt" } } },
  });
  expect(warnings).toEqual(["unknown key max-request-bytes of client of discovery-config in q.yaml is ignored"]);
  expect(() => config(["--config-file=q.yaml"], {}, "discovery-config: { client: x }")).toThrow(
    "invalid client of discovery-config in q.yaml",
  );
});
