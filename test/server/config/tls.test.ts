import { describe, expect, test } from "vitest";
import type { Config } from "../../../src/server/config/config.ts";
import { config, refused } from "./parse.ts";

/** For clients and for members: the URLs with TLS, the flags that have a prefix for members, and the setting. */
const ports = [
  {
    endpoint: "client",
    key: "clientTls",
    prefix: "",
    at: ["--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://a.example:1"],
    crl: "client-crl-file",
    own: "client-cert",
  },
  {
    endpoint: "peer",
    key: "peerTls",
    prefix: "peer-",
    at: ["--listen-peer-urls=https://127.0.0.1:1", "--initial-advertise-peer-urls=https://a.example:1"],
    crl: "peer-crl-file",
    own: "peer-cert",
  },
] as const;

describe.each(ports)("TLS for the $endpoint port", ({ endpoint, key, prefix, at, crl, own }) => {
  const pair = [`--${prefix}cert-file=c.pem`, `--${prefix}key-file=k.pem`];
  const auth = `--${prefix}client-cert-auth`;
  const fromMap = (...more: string[]): Config => {
    const map = ["cert-file: c.pem", "key-file: k.pem", "trusted-ca-file: ca.pem", ...more].map((line) => `  ${line}`);
    const urls = at.map((flag) => flag.slice(2).replace("=", ": "));
    return config(["--config-file=x"], {}, [...urls, `${endpoint}-transport-security:`, ...map].join("\n"));
  };

  test("https:// requires a certificate and its key", () => {
    const read = config([...at, ...pair]);
    expect(read[key]).toMatchObject({
      endpoint,
      files: { cert: { flag: `${prefix}cert-file`, path: "c.pem" }, key: { flag: `${prefix}key-file`, path: "k.pem" } },
      clientCertRequired: false,
    });
    expect(read.warnings).toEqual([]);
    expect(refused(at)).toMatchObject({
      message:
        `TLS key/cert (--${prefix}cert-file, --${prefix}key-file) must be provided for ${endpoint} url ` +
        "https://127.0.0.1:1 with HTTPS scheme",
      exitCode: 1,
    });
    expect(refused([...at, `--${prefix}cert-file=c.pem`]).message).toBe(
      `--${prefix}cert-file is of no use without --${prefix}key-file: give both`,
    );
    expect(refused([`--${prefix}key-file=k.pem`]).message).toContain(`without --${prefix}cert-file`);
    expect(refused([`--${prefix}client-cert-file=k.pem`]).message).toContain(`without --${prefix}client-key-file`);
  });

  test("a trusted authority or the flag for it makes a client certificate mandatory", () => {
    expect(config([...at, ...pair, `--${prefix}trusted-ca-file=ca.pem`])[key]).toMatchObject({
      files: { trustedCa: { path: "ca.pem" } },
      clientCertRequired: true,
    });
    const open = config([...at, ...pair, auth]);
    expect(open[key]).toMatchObject({ files: { trustedCa: undefined }, clientCertRequired: true });
    expect(open.protectionGaps).toEqual([{ reason: expect.stringContaining("the certificates of every public CA") }]);
  });

  test("certificates can be limited to names and by a revocation list", () => {
    const strict = [...at, ...pair, `--${prefix}trusted-ca-file=ca.pem`];
    expect(config([...strict, `--${crl}=r.crl`, `--${own}-allowed-cn=a, b`])[key]).toMatchObject({
      files: { crl: { flag: crl, path: "r.crl" } },
      allowedNames: ["a", "b"],
    });
    expect(config([...strict, `--${own}-allowed-hostname=a.example,b`])[key]).toMatchObject({
      allowedHostnames: ["a.example", "b"],
    });
    const both = [`--${own}-allowed-cn=a`, `--${own}-allowed-hostname=b`];
    expect(refused([...strict, ...both]).message).toContain("mutually exclusive");
    expect(config([...at, ...pair, `--${own}-allowed-cn=a`, `--${crl}=r.crl`]).warnings).toEqual([
      expect.stringContaining(`--${crl} does not concern incoming connections`),
      expect.stringContaining(`--${own}-allowed-cn does not concern incoming connections`),
    ]);
  });

  test("with an http:// URL, the flags have no effect on it and cause a warning", () => {
    expect(config([...pair, auth]).warnings).toEqual([
      expect.stringContaining("ignoring key and cert files"),
      expect.stringContaining("client cert auth"),
    ]);
    const [listen, advertise] = at;
    expect(config([`${listen},http://127.0.0.1:2`, advertise, ...pair]).warnings).toEqual([
      expect.stringContaining("for http://127.0.0.1:2"),
    ]);
  });

  test("the member can create the certificate", () => {
    const auto = `--${prefix}auto-tls`;
    const [listen, advertise] = at;
    const urls = [`${listen},https://127.0.0.1:2,https://[::1]:1,unixs:///run/q`, advertise];
    const read = config([...urls, auto, "--name=n", "--self-signed-cert-validity=3"]);
    expect(read[key]).toMatchObject({
      files: {
        cert: { flag: `${prefix}auto-tls`, path: `n.etcd/fixtures/${endpoint}/cert.pem` },
        key: { path: `n.etcd/fixtures/${endpoint}/key.pem` },
      },
      selfSigned: { hosts: ["127.0.0.1", "::1", "localhost"], years: 3 },
    });
    expect(read.warnings).toEqual([]);
    const given = config([...at, ...pair, auto]);
    expect(given[key]).toEqual(config([...at, ...pair])[key]);
    expect(given.warnings).toEqual([`ignoring ${endpoint} auto TLS since certs given`]);
  });

  test("a certificate that the member creates cannot be combined with checks of others", () => {
    const auto = `--${prefix}auto-tls`;
    expect(refused([...at, auto, auth, `--${prefix}trusted-ca-file=ca.pem`])).toMatchObject({
      message:
        `${auto} does not check certificates: leave out ${auth} and --${prefix}trusted-ca-file, or replace ${auto} by ` +
        `--${prefix}cert-file and --${prefix}key-file`,
      exitCode: 1,
    });
    expect(refused([...at, auto, `--${own}-allowed-cn=a`]).message).toContain(`leave out --${own}-allowed-cn`);
    expect(refused([...at, auto, "--self-signed-cert-validity=0"]).message).toBe(
      `--self-signed-cert-validity must be at least 1 with ${auto}`,
    );
    expect(config(["--self-signed-cert-validity=0"]).warnings).toEqual([]);
  });

  test("the environment and etcd's map in the configuration file set the same", () => {
    const variable = (flag: string): string => `ETCD_${flag.toUpperCase().replaceAll("-", "_")}`;
    const flags = [...pair, `--${prefix}trusted-ca-file=ca.pem`, auth, `--${own}-allowed-cn=a,b`];
    const expected = config([...at, ...flags])[key];
    const env = flags.map((flag) => {
      const [name = "", value = "true"] = flag.slice(2).split("=");
      return [variable(name), value];
    });
    expect(config(at, Object.fromEntries(env))[key]).toEqual(expected);
    expect(fromMap("client-cert-auth: true", "allowed-cn: [a, b]")[key]).toEqual(expected);
  });

  test("the map may also have the revocation list, which etcd ignores there", () => {
    const expected = config([...at, ...pair, `--${prefix}trusted-ca-file=ca.pem`, `--${crl}=r.crl`])[key];
    for (const name of ["crl-file", crl]) {
      const read = fromMap(`${name}: r.crl`);
      expect(read[key]).toEqual(expected);
      expect(read.warnings).toEqual([]);
    }
  });
});

test("versions and cipher suites apply to both ports, and have Go's names", () => {
  const { peerTls } = config([]);
  expect(peerTls.protocols).toEqual({ minVersion: "TLSv1.2", maxVersion: "TLSv1.3", ciphers: undefined });
  const at = ["--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://a:1"];
  const suites =
    "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_RSA_WITH_RC4_128_SHA,TLS_AES_128_GCM_SHA256";
  const read = config([...at, "--cert-file=c", "--key-file=k", "--tls-max-version=TLS1.2", suites]);
  expect(read.clientTls?.protocols).toEqual(read.peerTls.protocols);
  expect(read.peerTls.protocols).toEqual({
    minVersion: "TLSv1.2",
    maxVersion: "TLSv1.2",
    ciphers: "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:ECDHE-RSA-AES128-GCM-SHA256",
  });
  expect(read.warnings).toEqual([expect.stringContaining("TLS_RSA_WITH_RC4_128_SHA is ignored")]);
  const file =
    "cipher-suites: [\n  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,\n  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384\n]\n";
  expect(config(["--config-file=x"], {}, file).peerTls.protocols.ciphers).toContain(
    ":ECDHE-RSA-AES128-GCM-SHA256:ECDHE-RSA-AES256-GCM-SHA384",
  );
});

test.each([
  ["--tls-min-version=TLS1.1", 'unexpected TLS version "TLS1.1" (must be one of: TLS1.2, TLS1.3)'],
  ["--tls-min-version=TLS1.3 --tls-max-version=TLS1.2", "min version (TLS1.3) is greater than max version (TLS1.2)"],
  ["--cipher-suites=NOPE", 'unexpected TLS cipher suite "NOPE"'],
  ["--cipher-suites=x --tls-min-version=TLS1.3", "cipher suites cannot be configured when only TLS1.3 is enabled"],
])("%s is refused with etcd's text", (flags, message) => {
  expect(refused(flags.split(" "))).toMatchObject({ message, exitCode: 1 });
});

test("HTTP can have its own addresses, with the same certificate", () => {
  expect(config([]).listenClientHttpUrls).toEqual([]);
  const http = "--listen-client-http-urls=https://127.0.0.1:2";
  expect(refused([http]).message).toContain("must be provided for client url https://127.0.0.1:2");
  const read = config([http, "--cert-file=c", "--key-file=k"]);
  expect(read.listenClientHttpUrls).toEqual(["https://127.0.0.1:2"]);
  expect(read.clientTls).toBeDefined();
  expect(refused(["--listen-client-http-urls=https://localhost:2379"]).message).toBe(
    "cannot bind both --listen-client-urls and --listen-client-http-urls on the same url https://localhost:2379",
  );
});

test("an address for metrics with TLS needs the certificate for clients, and is named in the error", () => {
  const metrics = "--listen-metrics-urls=https://127.0.0.1:2";
  expect(refused([metrics]).message).toBe(
    "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url https://127.0.0.1:2: " +
      "give both, or use http in --listen-metrics-urls",
  );
  expect(config([metrics, "--cert-file=c", "--key-file=k"]).clientTls).toBeDefined();
  expect(config([metrics, "--auto-tls"]).clientTls).toBeDefined();
});

test("the scheme https may be in upper case", () => {
  const upper = ["--listen-client-urls=HTTPS://127.0.0.1:1", "--advertise-client-urls=https://a.example:1"];
  expect(config([...upper, "--cert-file=c", "--key-file=k"]).clientTls).toBeDefined();
  expect(refused(upper).message).toContain("must be provided for client url HTTPS://127.0.0.1:1");
});

test("members have TLS settings also if they listen without TLS, because others may listen with it", () => {
  expect(config([]).clientTls).toBeUndefined();
  expect(config(["--peer-trusted-ca-file=ca.pem"]).peerTls.files.trustedCa?.path).toBe("ca.pem");
  const peers = "--initial-cluster=default=http://localhost:2380,b=https://b:2380";
  expect(config([peers]).initialCluster[1]).toEqual({ name: "b", urls: ["https://b:2380"] });
});

describe("the maps of TLS settings in the configuration file", () => {
  const read = (text: string): Config => config(["--config-file=x"], {}, text);

  test("may be empty, as in etcd's example", () => {
    const off = "\n  cert-file:\n  client-cert-auth: false\n  auto-tls: false\n  allowed-cn:\n";
    expect(read(`name: n\nclient-transport-security:${off}peer-transport-security:${off}`)).toMatchObject({
      name: "n",
      warnings: [],
    });
  });

  test("have no effect on other flags", () => {
    const text =
      "name: right\nclient-transport-security:\n  name: wrong\n  data-dir: /elsewhere\n  peer-auto-tls: true\n";
    expect(read(text)).toMatchObject({
      name: "right",
      dataDir: "right.etcd",
      warnings: ["name", "data-dir", "peer-auto-tls"].map(
        (key) => `unknown key ${key} of client-transport-security in x is ignored`,
      ),
    });
  });

  test("must be maps", () => {
    expect(() => read("peer-transport-security: yes\n")).toThrow("invalid peer-transport-security");
  });
});

test("a metrics URL without TLS causes a warning only if other machines can reach it", () => {
  const secure = [...ports[0].at, "--cert-file=c.pem", "--key-file=k.pem", "--client-cert-auth"];
  const warningsFor = (url: string) => config([...secure, `--listen-metrics-urls=${url}`]).warnings;
  expect(warningsFor("http://127.0.0.1:2")).toEqual([]);
  expect(warningsFor("http://0.0.0.0:2")).toEqual([
    expect.stringContaining("ignoring key and cert files"),
    expect.stringContaining("ignoring client cert auth"),
  ]);
});
