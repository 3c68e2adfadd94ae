import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { request as httpsRequest } from "node:https";
import { text } from "node:stream/consumers";
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from "node:tls";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { TlsFiles } from "../../../src/platform/tls/tls-files.ts";
import { createAuthority } from "../../support/certificates.ts";
import { HELD_MS, withHeldTimers } from "../../support/held-timers.ts";
import { createSecured, type Secured, tlsConfigOf } from "../../support/secured.ts";
import { until } from "../../support/until.ts";
import {
  headersFor,
  openPort,
  type Port,
  type PortOptions,
  post,
  RawClient,
  recordingLogger,
  stillServes,
} from "./rpc/harness.ts";

const REJECTED = "rejected connection on client endpoint";
const { KVRange } = rpcs;
const shared = createSecured();
afterAll(() => shared.files.remove());

/** Certificates for one test. */
function secure(): Secured {
  const own = createSecured();
  onTestFinished(() => own.files.remove());
  return own;
}

const open = (options: PortOptions = {}): Promise<Port> => openPort([], { secured: shared, ...options });
const openWithList = (own: Secured, revoked: string): Promise<Port> => {
  const crl = { flag: "client-crl-file", path: own.files.text("list.crl", revoked) };
  return open({ secured: own, tls: { files: { ...tlsConfigOf(own.paths).files, crl } } });
};
const shown = ({ authority, client }: Secured = shared): ConnectionOptions => ({
  ca: authority.cert,
  cert: client.cert,
  key: client.key,
});
const rejections = (port: Port): object[] =>
  port.logger.lines.filter(({ level, msg }) => level === "warn" && msg === REJECTED).map(({ fields }) => fields);

/**
 * Resolves with the received data when the server has closed the connection. With TLS 1.3, a client is refused after
 * its handshake.
 */
function closedBy(port: Port, options: ConnectionOptions): Promise<string> {
  return new Promise((resolve) => {
    const socket = connectTls({ host: "127.0.0.1", port: port.port, ...options });
    onTestFinished(() => void socket.destroy());
    let outcome = "closed";
    socket.on("error", (error: NodeJS.ErrnoException) => {
      outcome = error.code ?? error.message;
    });
    socket.on("close", () => resolve(outcome));
    socket.resume();
  });
}

function secured(port: Port, options: ConnectionOptions): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connectTls({ host: "127.0.0.1", port: port.port, ...options }, () => resolve(socket));
    onTestFinished(() => void socket.destroy());
    socket.on("error", reject);
  });
}

describe("protocols over TLS", () => {
  it("ALPN: h2 is preferred to http/1.1; without ALPN the first bytes decide; a client that offers neither is refused", async () => {
    const port = await open();
    const chosen = async (protocols?: string[]): Promise<unknown> =>
      (await secured(port, { ...shown(), ...(protocols && { ALPNProtocols: protocols }) })).alpnProtocol;
    expect(await chosen(["h2"])).toBe("h2");
    expect(await chosen(["http/1.1", "h2"])).toBe("h2");
    expect(await chosen(["http/1.1"])).toBe("http/1.1");
    expect(await chosen()).toBe(false);
    expect(await closedBy(port, { ...shown(), ALPNProtocols: ["spdy/3"] })).toBe(
      "ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL",
    );
    expect(rejections(port)).toMatchObject([{ error: "no application protocol" }]);
  });

  it("HTTP/1.1 and gRPC without ALPN", async () => {
    const port = await open();
    const [response] = await once(
      httpsRequest({ host: "127.0.0.1", port: port.port, agent: false, ...shown() }).end(),
      "response",
    );
    expect([response.statusCode, response.httpVersion, await text(response)]).toEqual([200, "1.1", "plain http\n"]);
    const socket = await secured(port, shown());
    const session = connectHttp2("https://127.0.0.1", { createConnection: () => socket });
    expect((await headersFor(post(session, KVRange.path)))["content-type"]).toBe("application/grpc");
    session.destroy();
  });

  it("plain HTTP paths over HTTP/2: methods, headers, unread bodies, errors of handlers", async () => {
    const seen: object[] = [];
    const port = await open({
      http: async (request) => {
        seen.push([request.method, request.target, request.origin]);
        if (request.target === "/fault") throw new TypeError("secret of the house");
        return { status: 404, headers: { "x-c": "ü" }, body: "b".repeat(200_000) };
      },
    });
    const session = port.connect();
    const ask = async (head: Record<string, string>, body?: Buffer): Promise<[Record<string, unknown>, number]> => {
      const request = session.request(head, { endStream: body === undefined });
      const [headers] = await once(body === undefined ? request : request.end(body), "response");
      let bytes = 0;
      await once(
        request.on("data", (chunk: Buffer) => (bytes += chunk.length)),
        "end",
      );
      return [headers, bytes];
    };
    const [headers, bytes] = await ask({ ":path": "/a?b=c", origin: "http://a" });
    expect([headers[":status"], headers["content-length"], bytes]).toEqual([404, "200000", 200_000]);
    const [posted] = await ask({ ":method": "POST", ":path": "/p" }, Buffer.alloc(100_000));
    expect(posted[":status"]).toBe(404);
    expect(await ask({ ":method": "HEAD", ":path": "/h" })).toMatchObject([{ "content-length": "200000" }, 0]);
    expect(port.logger.lines).toEqual([]);
    const [fault] = await ask({ ":path": "/fault" });
    expect(fault[":status"]).toBe(500);
    expect(port.logger.lines.find(({ level }) => level === "error")?.fields).toMatchObject({ url: "/fault" });
    expect(seen).toEqual([
      ["GET", "/a?b=c", "http://a"],
      ["POST", "/p", undefined],
      ["HEAD", "/h", undefined],
      ["GET", "/fault", undefined],
    ]);
    await stillServes(port);
  });
});

describe("refused clients", () => {
  it("a missing certificate, one of another authority, one for servers, and an expired one", async () => {
    const port = await open();
    const { authority } = shared;
    const ca = authority.cert;
    const { cert, key } = createAuthority().issue("stranger", "clientAuth");
    const server = authority.issue("server", "serverAuth");
    const old = authority.issue("old", "clientAuth", -1);
    const refusals: [ConnectionOptions, string][] = [
      [{ ca }, "peer did not return a certificate"],
      [{ ca, cert, key }, "the client's certificate is refused: UNABLE_TO_GET_ISSUER_CERT_LOCALLY"],
      [{ ca, cert: server.cert, key: server.key }, "the client's certificate is refused: INVALID_PURPOSE"],
      [{ ca, cert: old.cert, key: old.key }, "the client's certificate is refused: CERT_HAS_EXPIRED"],
    ];
    for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const) {
      for (const [options, error] of refusals) {
        const before = rejections(port).length;
        await closedBy(port, { ...options, maxVersion });
        await until(() => rejections(port).length > before);
        const logged = { "remote-addr": expect.stringMatching(/^127\.0\.0\.1:\d+$/), "server-name": "", error };
        expect(rejections(port).slice(before)).toEqual([logged]);
      }
    }
    expect(await closedBy(port, { ca })).toBe("ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED");
    await until(() => port.listener.connectionCount === 0);
    await stillServes(port);
  });

  it("TLS 1.1, plain text and random bytes are logged in one line each; a port scan is not logged", async () => {
    const port = await open();
    for (const bytes of [
      "GET /health HTTP/1.1\r\nHost: x\r\n\r\n",
      "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
      "\xff".repeat(999),
    ]) {
      const before = rejections(port).length;
      const client = new RawClient(port, Buffer.from(bytes, "latin1"));
      await client.closed;
      await until(() => rejections(port).length === before + 1);
      expect(String(client.received)).not.toContain("HTTP");
    }
    new RawClient(port).socket.end();
    new RawClient(port).socket.resetAndDestroy();
    await until(() => port.listener.connectionCount === 0);
    expect(rejections(port).length).toBe(3);
    const old = { minVersion: "TLSv1.1", maxVersion: "TLSv1.1", ciphers: "ALL@SECLEVEL=0" } as const;
    expect(await closedBy(port, { ...shown(), ...old })).toBe("ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION");
    await until(() => rejections(port).length === 4);
    await stillServes(port);
  });

  it("silence after a handshake", async () => {
    const { env: listenerEnv, clock } = withHeldTimers();
    const port = await open({ handshakeTimeoutMs: HELD_MS, listenerEnv });
    const idle = (await secured(port, shown())).resume();
    await expect.poll(() => clock.advance(HELD_MS).then(() => idle.closed)).toBe(true);
    await until(() => port.listener.connectionCount === 0);
    expect(rejections(port)).toEqual([]);
  });

  it("an incomplete handshake, silent or with single bytes", async () => {
    const port = await open({ handshakeTimeoutMs: 300 });
    const silent = new RawClient(port);
    const dripping = new RawClient(port);
    dripping.socket.setNoDelay(true);
    // The header of a long record, then single bytes. The record never ends.
    dripping.socket.write(Buffer.from([0x16, 3, 1, 0x20, 0]));
    const drip = setInterval(() => dripping.socket.write(Buffer.from([1])), 20);
    const startedAt = Date.now();
    await Promise.all([silent.closed, dripping.closed]);
    clearInterval(drip);
    expect(Date.now() - startedAt).toBeGreaterThanOrEqual(250);
    await until(() => port.listener.connectionCount === 0);
    expect(rejections(port)).toEqual(
      Array(2).fill(expect.objectContaining({ error: "TLS handshake timeout", "remote-addr": expect.any(String) })),
    );
  });

  it("connections above the limit: new ones replace those that are still in their handshakes", async () => {
    const port = await open({ maxConnections: 20 });
    const halves = Array.from({ length: 20 }, () => new RawClient(port, Buffer.from([0x16, 3, 1, 2, 0, 1])));
    await until(() => port.listener.connectionCount === 20);
    await stillServes(port);
    const more = Array.from({ length: 200 }, () => new RawClient(port));
    await Promise.all([...halves, ...more.slice(0, 100)].map(({ closed }) => closed));
    await stillServes(port);
    expect(port.listener.connectionCount).toBe(20);
    expect(port.logger.lines.filter(({ msg }) => msg.includes("too many are open")).length).toBe(1);
  });
});

describe("settings of a port", () => {
  it("limit the versions and the cipher suites", async () => {
    const ciphers = "TLS_AES_128_GCM_SHA256:ECDHE-ECDSA-AES256-GCM-SHA384";
    const old = await open({ tls: { protocols: { minVersion: "TLSv1.2", maxVersion: "TLSv1.2", ciphers } } });
    const socket = await secured(old, shown());
    expect([socket.getProtocol(), socket.getCipher().name]).toEqual(["TLSv1.2", "ECDHE-ECDSA-AES256-GCM-SHA384"]);
    const other = { ...shown(), ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256", maxVersion: "TLSv1.2" } as const;
    expect(await closedBy(old, other)).toContain("HANDSHAKE_FAILURE");
    const recent = await open({
      tls: { protocols: { minVersion: "TLSv1.3", maxVersion: "TLSv1.3", ciphers: undefined } },
    });
    expect((await secured(recent, shown())).getProtocol()).toBe("TLSv1.3");
    expect(await closedBy(recent, { ...shown(), maxVersion: "TLSv1.2" })).toContain("PROTOCOL_VERSION");
  });

  it("limit the host names of client certificates", async () => {
    const port = await open({ tls: { allowedHostnames: ["10.0.0.1", "a.example.org"] } });
    const issue = (names: string[], addresses: string[]): ConnectionOptions => {
      const { cert, key } = shared.authority.issue("a.example.org", "clientAuth", 30, { names, addresses });
      return { ca: shared.authority.cert, cert, key };
    };
    await secured(port, issue(["*.example.org"], []));
    await secured(port, issue([], ["10.0.0.1"]));
    for (const options of [issue([], []), issue(["b.example.org"], ["10.0.0.2"])]) {
      await closedBy(port, options);
    }
    expect(rejections(port)).toMatchObject([
      { "ip-addresses": [], "dns-names": [], error: "the certificate is for none of the allowed host names" },
      { "ip-addresses": ["10.0.0.2"], "dns-names": ["b.example.org"] },
    ]);
  });

  it("refuse revoked clients of all lists in the file", async () => {
    const own = secure();
    const revoked = ["one", "two"].map((name) => own.authority.issue(name, "clientAuth"));
    const port = await openWithList(own, revoked.map((certificate) => own.authority.revoke(certificate)).join(""));
    await stillServes(port);
    for (const { cert, key } of revoked) await closedBy(port, { ca: own.authority.cert, cert, key });
    const isRevoked = { error: expect.stringContaining("is revoked") };
    expect(rejections(port)).toMatchObject([isRevoked, isRevoked]);
  });
});

describe("certificate files that change while a member runs", () => {
  const subjectSeen = async (port: Port, ca: string, from: Secured): Promise<string> => {
    const socket = await secured(port, { ...shown(from), ca });
    const { subject } = socket.getPeerCertificate();
    socket.destroy();
    return String(subject["CN"]);
  };

  it("the next handshake uses a new certificate, and existing connections stay", async () => {
    const own = secure();
    const port = await open({ secured: own });
    await stillServes(port);
    expect(await subjectSeen(port, own.authority.cert, own)).toBe("server");
    own.files.write("server", own.authority.issue("renewed", "serverAuth"));
    expect(await subjectSeen(port, own.authority.cert, own)).toBe("renewed");
    await stillServes(port);
  });

  it("a new authority applies to the next client, even if it tries to resume its session", async () => {
    const own = secure();
    const port = await open({ secured: own });
    for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const) {
      own.files.text("ca.crt", own.authority.cert);
      const first = await secured(port, { ...shown(own), maxVersion, ALPNProtocols: ["http/1.1"] });
      let session = first.getSession();
      first.on("session", (given) => {
        session = given;
      });
      first.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
      await new Promise((resolve) => first.once("data", resolve));
      first.destroy();
      const again = await secured(port, { ...shown(own), maxVersion, ...(session && { session }) });
      expect(again.isSessionReused()).toBe(false);
      again.destroy();
      const before = rejections(port).length;
      own.files.text("ca.crt", createAuthority("another").cert);
      await closedBy(port, { ...shown(own), maxVersion, ...(session && { session }) });
      await until(() => rejections(port).length === before + 1);
    }
  });

  it("if files do not match or are missing, the previous ones stay in use, with one log line", async () => {
    const own = secure();
    const port = await open({ secured: own });
    const warnings = (): string[] =>
      port.logger.lines.filter(({ level }) => level === "warn").map(({ fields }) => JSON.stringify(fields));
    const renewed = own.authority.issue("renewed", "serverAuth");
    own.files.text("server.crt", renewed.cert);
    for (let i = 0; i < 3; i++) expect(await subjectSeen(port, own.authority.cert, own)).toBe("server");
    expect(warnings()).toEqual([expect.stringContaining("does not belong to the first certificate")]);
    own.files.text("server.key", renewed.key);
    expect(await subjectSeen(port, own.authority.cert, own)).toBe("renewed");
    own.files.text("ca.crt", "");
    expect(await subjectSeen(port, own.authority.cert, own)).toBe("renewed");
    expect(warnings().slice(1)).toEqual([expect.stringContaining("ca.crt holds no certificate")]);
    own.files.remove();
    expect(await subjectSeen(port, own.authority.cert, own)).toBe("renewed");
    expect(warnings().slice(2)).toEqual([
      expect.stringContaining("cannot read --cert-file"),
      expect.stringContaining("cannot read --trusted-ca-file"),
    ]);
  });

  it("a new revocation list applies at once, although a certificate has no key yet", async () => {
    const own = secure();
    const port = await openWithList(own, own.authority.revoke());
    own.files.text("server.crt", own.authority.issue("renewed", "serverAuth").cert);
    expect(await subjectSeen(port, own.authority.cert, own)).toBe("server");
    own.files.text("list.crl", own.authority.revoke(own.client));
    await closedBy(port, shown(own));
    expect(rejections(port)).toMatchObject([{ error: expect.stringContaining("is revoked") }]);
  });
});

describe("certificate files that disappear repeatedly", () => {
  it("are logged once each time", () => {
    const { files, open: openFiles, authority } = secure();
    const logger = recordingLogger();
    const tls = openFiles(logger);
    const first = tls.current();
    for (let i = 1; i <= 3; i++) {
      files.text("ca.crt", "");
      for (let n = 0; n < 3; n++) expect(tls.current()).toBe(first);
      files.text("ca.crt", authority.cert);
      expect(tls.current()).toBe(first);
      rmSync(`${files.directory}/ca.crt`);
      for (let n = 0; n < 3; n++) expect(tls.current()).toBe(first);
      files.text("ca.crt", authority.cert);
      expect(tls.current()).toBe(first);
      expect(logger.lines.map(({ level }) => level)).toEqual(
        Array(2 * i)
          .fill(["warn", "info"])
          .flat(),
      );
    }
  });
});

describe("invalid certificate files at the start", () => {
  it("are named with what they should contain", () => {
    const { files, paths, authority } = secure();
    const refusal = (changed: Partial<typeof paths>): string => {
      try {
        new TlsFiles(tlsConfigOf({ ...paths, ...changed }), recordingLogger());
      } catch (thrown) {
        return thrown instanceof Error ? thrown.message : String(thrown);
      }
      return "accepted";
    };
    expect(refusal({})).toBe("accepted");
    const missing = `${files.directory}/none.pem`;
    expect(refusal({ certFile: missing })).toBe(
      `cannot read --cert-file ${missing}: ENOENT: no such file or directory, open '${missing}': ` +
        "name a PEM file that this member may read",
    );
    expect(refusal({ keyFile: files.directory })).toContain(`cannot read --key-file ${files.directory}: EISDIR`);
    const junk = files.text("text.pem", "not PEM\n");
    expect(refusal({ certFile: junk })).toContain(`--cert-file ${junk} holds no certificate`);
    expect(refusal({ keyFile: junk })).toContain(`--key-file ${junk} must hold a private key in PEM`);
    expect(refusal({ trustedCaFile: junk })).toContain(`--trusted-ca-file ${junk} holds no certificate`);
    const torn = files.text("torn.pem", authority.cert.replace(/\n.{20}/, "\n"));
    expect(refusal({ trustedCaFile: torn })).toContain(`${torn}: its certificate number 1 is damaged`);
    const two = authority.cert + createAuthority("second").cert;
    const cut = files.text("cut.pem", two.slice(0, -120));
    const without = `--trusted-ca-file ${cut} holds a certificate without its end`;
    expect(refusal({ trustedCaFile: cut })).toContain(without);
    files.text("cut.pem", two.slice(authority.cert.length, -120) + authority.cert);
    expect(refusal({ trustedCaFile: cut })).toContain(without);
    files.text("cut.pem", two);
    expect(refusal({ trustedCaFile: cut })).toBe("accepted");
    const other = files.write("other", authority.issue("other", "serverAuth"));
    expect(refusal({ keyFile: other.key })).toBe(
      `--key-file ${other.key} does not belong to the first certificate of --cert-file ${paths.certFile}: name a pair`,
    );
  });
});
