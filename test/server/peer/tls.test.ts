import assert from "node:assert/strict";
import { createConnection } from "node:net";
import { pipeline } from "node:stream";
import { type ConnectionOptions, connect } from "node:tls";
import { afterAll, afterEach, describe, expect, it, vi } from "vitest";
import type { TlsConfig } from "../../../src/platform/tls/tls-config.ts";
import { type Certificate, CertificateFiles, createAuthority } from "../../support/certificates.ts";
import { until } from "../../support/until.ts";
import { memberTls, memberTlsConfig } from "../../tls/member-tls.ts";
import { config } from "../config/parse.ts";
import type { Member } from "./harness.ts";
import { append, closeMembers, connected, dialling, heartbeat, introduce, openMember, pair } from "./harness.ts";
import { serveTcp } from "./sockets.ts";

// The result must not depend on the DNS server of the machine.
vi.mock("node:dns/promises", () => ({ reverse: async () => [] }));

const REJECTED = "rejected connection on peer endpoint";
const authority = createAuthority();
const files = new CertificateFiles();
files.text("ca.crt", authority.cert);
const one = authority.issue("one", "both");
const two = authority.issue("two", "both");
files.write("one", one);
files.write("two", two);
afterEach(closeMembers);
afterAll(() => files.remove());

const open = (id: bigint, name: string, changes?: Partial<TlsConfig>): Promise<Member> =>
  openMember(id, { tls: memberTls(files, name, changes) });

const refusals = (member: Member): unknown[] =>
  member.lines.filter(({ msg }) => msg === REJECTED).map(({ fields }) => fields["error"]);

/** Resolves with the status line of the response, or with the error that ended the connection. */
function ask(member: Member, options: ConnectionOptions): Promise<string> {
  return new Promise((resolve) => {
    let outcome = "closed";
    const socket = connect({ host: "127.0.0.1", port: member.port, ca: authority.cert, ...options });
    socket.resume();
    socket.on("secureConnect", () =>
      socket.write("GET /raft/probing HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"),
    );
    socket.once("data", (data: Buffer) => {
      outcome = String(data).split("\r\n")[0] as string;
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      // A member resets a connection if it closes it before it has read everything.
      outcome = error.code === "ECONNRESET" ? "closed" : (error.code ?? error.message);
    });
    socket.on("close", () => resolve(outcome));
  });
}

const shown = ({ cert, key }: Certificate): ConnectionOptions => ({ cert, key });

describe("members that speak TLS with each other", () => {
  it("exchange messages, entries, snapshots, probes and calls", async () => {
    const snapshots: Buffer[] = [];
    const a = await openMember(1n, { tls: memberTls(files, "one"), limits: { probeIntervalMs: 500 } });
    const b = await openMember(2n, {
      tls: memberTls(files, "two"),
      handle: async (_, path) => ({ status: 200, body: path }),
      onSnapshot: async (_, file) => {
        for await (const piece of file) snapshots.push(Buffer.from(piece));
      },
    });
    introduce(a, b);
    await connected(a, b);
    a.transport.send([heartbeat(1n, 2n, 7), append(1n, 2n, 0, 20, 100_000)]);
    await until("both messages", () => b.received.length === 2);
    assert.deepEqual(
      b.received.find(({ type }) => type === "MsgApp"),
      { digest: undefined, ...append(1n, 2n, 0, 20, 100_000) },
    );
    const call = await a.transport.request(2n, { method: "GET", path: "/members", timeoutMs: 30_000 });
    expect(call.body.toString()).toBe("/members");
    await until("a probe", () => a.transport.roundTripMs(2n) !== undefined);
    const confState = { voters: [1n, 2n], learners: [] };
    const snapshot = { metadata: { index: 9, term: 5, confState }, data: Buffer.alloc(0) };
    const message = { type: "MsgSnap", from: 1n, to: 2n, term: 5, snapshot } as const;
    const pieces = Array.from({ length: 30 }, (_, i) => Buffer.alloc(100_000, i));
    const file = (async function* () {
      yield* pieces;
    })();
    await a.transport.sendSnapshot(2n, { message, file }, new AbortController().signal);
    expect(Buffer.concat(snapshots).equals(Buffer.concat(pieces))).toBe(true);
    expect([...refusals(a), ...refusals(b)]).toEqual([]);
  });

  it("do not report a call as unsent that a late handshake delivers", async () => {
    const paths: string[] = [];
    const b = await openMember(2n, {
      tls: memberTls(files, "two"),
      handle: async (_, path) => {
        paths.push(path);
        return { status: 200, body: "" };
      },
    });
    let accept = (): void => undefined;
    const accepted = new Promise<void>((resolve) => (accept = resolve));
    const url = await serveTcp(async (socket) => {
      await accepted;
      pipeline(socket, createConnection(b.port, "127.0.0.1"), socket, () => undefined);
    });
    const a = await dialling(url.replace("http", "https"), { tls: memberTls(files, "one") });
    const call = a.transport.request(2n, { method: "POST", path: "/members/promote/3", timeoutMs: 2_000 });
    await expect(call).rejects.toMatchObject({ connected: true });
    accept();
    await until("the call arrives", () => paths.includes("/members/promote/3"));
  });
});

describe("a peer port that requires certificates", () => {
  it("refuses senders without one, with one of another authority, for servers only, or out of date", async () => {
    const member = await open(1n, "one");
    expect(await ask(member, shown(two))).toBe("HTTP/1.1 200 OK");
    const refused = [
      createAuthority("foreign").issue("two", "both"),
      authority.issue("two", "serverAuth"),
      authority.issue("two", "both", -1),
    ];
    for (const options of [{}, ...refused.map(shown)]) expect(await ask(member, options)).not.toContain("HTTP");
    await until("four refusals in the log", () => refusals(member).length === 4);
    expect(refusals(member)).toEqual([
      "peer did not return a certificate",
      "the client's certificate is refused: UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
      "the client's certificate is refused: INVALID_PURPOSE",
      "the client's certificate is refused: CERT_HAS_EXPIRED",
    ]);
  });

  it("refuses revoked certificates, also in a list that is replaced, and those of a revoked authority", async () => {
    const middle = authority.createIntermediate("middle");
    const below = middle.issue("below", "both");
    const chain = { cert: below.cert + middle.cert, key: below.key };
    files.text("revoked.crl", authority.revoke());
    const crl = { flag: "peer-crl-file", path: `${files.directory}/revoked.crl` };
    const member = await open(1n, "one", { files: { ...memberTlsConfig(files, "one").files, crl } });
    expect([await ask(member, shown(two)), await ask(member, chain)]).toEqual(Array(2).fill("HTTP/1.1 200 OK"));
    files.text("revoked.crl", authority.revoke(one, two));
    expect(await ask(member, shown(two))).toBe("closed");
    expect(await ask(member, chain)).toBe("HTTP/1.1 200 OK");
    files.text("revoked.crl", authority.revoke(middle));
    expect(await ask(member, shown(two))).toBe("HTTP/1.1 200 OK");
    expect(await ask(member, chain)).toBe("closed");
    expect(refusals(member)).toEqual(Array(2).fill(expect.stringMatching(/^certificate serial [0-9a-f]+ is revoked$/)));
  });

  it("trusts an authority that is not self-signed without its issuer, as etcd does", async () => {
    const own = new CertificateFiles();
    const middle = createAuthority("unknown root").createIntermediate("middle");
    own.write("one", middle.issue("one", "both"));
    own.text("ca.crt", middle.cert);
    await pair({ tls: memberTls(own, "one") }, { tls: memberTls(own, "one") });
    own.remove();
  });

  it("accepts only allowed common names or host names, in both directions", async () => {
    const named = await open(1n, "one", { allowedNames: ["one", "x"] });
    expect(await ask(named, shown(one))).toBe("HTTP/1.1 200 OK");
    expect(await ask(named, shown(two))).toBe("closed");
    expect(refusals(named)).toEqual(['the certificate\'s common name "two" is not allowed']);
    const other = await open(2n, "two");
    introduce(named, other);
    await until("the refusal of the other member's server certificate", () =>
      named.lines.some(
        ({ fields }) => String(fields["error"]).includes("is not allowed") && "stream-reader-type" in fields,
      ),
    );
    const places = { names: ["*.example.org"], addresses: ["127.0.0.1"] };
    const hosted = await open(3n, "one", { allowedHostnames: ["a.example.org"] });
    expect(await ask(hosted, shown(authority.issue("three", "both", 30, places)))).toBe("HTTP/1.1 200 OK");
    expect(await ask(hosted, shown(two))).toBe("closed");
  });

  it("with --join, accepts a certificate for an initial member's host from any address, unless another check refuses it", async () => {
    const { initialMemberHosts = [] } = config([
      "--join=https://db-0.db.invalid:2380",
      "--join-token-file=token",
    ]).peerTls;
    const member = await open(1n, "one", { initialMemberHosts, allowedNames: ["two"] });
    const askAs = (name: string, host: string, issuer = authority) =>
      ask(member, shown(issuer.issue(name, "both", 30, { names: [host], addresses: [] })));
    expect(await askAs("two", "*.db.invalid")).toBe("HTTP/1.1 200 OK");
    expect(await askAs("two", "*.web.invalid")).toBe("closed");
    expect(await askAs("three", "*.db.invalid")).toBe("closed");
    expect(await askAs("two", "*.db.invalid", createAuthority("foreign"))).not.toContain("HTTP");
  });

  // Other systems do not have the address 127.0.0.2.
  it.runIf(process.platform === "linux")(
    "accepts a certificate only from its own addresses, unless told otherwise",
    async () => {
      const member = await open(1n, "one");
      const from = { localAddress: "127.0.0.2" } as ConnectionOptions;
      const issue = (names: string[], addresses: string[]): ConnectionOptions =>
        shown(authority.issue("two", "both", 30, { names, addresses }));
      expect(await ask(member, { ...from, ...issue([], []) })).toBe("HTTP/1.1 200 OK");
      expect(await ask(member, { ...from, ...issue([], ["127.0.0.1"]) })).toBe("closed");
      expect(await ask(member, { ...from, ...issue([], ["127.0.0.1", "127.0.0.2"]) })).toBe("HTTP/1.1 200 OK");
      expect(await ask(member, { ...from, ...issue(["localhost"], []) })).toBe("closed");
      expect(await ask(member, issue(["localhost"], ["10.0.0.1"]))).toBe("HTTP/1.1 200 OK");
      expect(member.lines.filter(({ msg }) => msg === REJECTED).map(({ fields }) => fields)).toMatchObject([
        { "remote-addr": expect.stringMatching(/^127\.0\.0\.2:/), "ip-addresses": ["127.0.0.1"], "dns-names": [] },
        { "ip-addresses": [], "dns-names": ["localhost"] },
      ]);
      const lenient = await open(2n, "two", { checksSource: false });
      expect(await ask(lenient, { ...from, ...issue([], ["127.0.0.1"]) })).toBe("HTTP/1.1 200 OK");
    },
  );
});

describe("a member that dials with TLS", () => {
  it("refuses a server of another authority, and one whose certificate is for another address", async () => {
    const foreign = createAuthority("foreign");
    const own = new CertificateFiles();
    own.write("two", foreign.issue("two", "both"));
    own.text("ca.crt", authority.cert);
    const elsewhere = authority.issue("three", "both", 30, { names: [], addresses: ["10.0.0.1"] });
    own.write("three", elsewhere);
    const member = await open(1n, "one");
    const stranger = await openMember(2n, { tls: memberTls(own, "two") });
    const displaced = await openMember(3n, { tls: memberTls(own, "three") });
    for (const { id, url } of [stranger, displaced]) {
      member.transport.setPeers([{ id, urls: [url] }]);
      const request = member.transport.request(id, { method: "GET", path: "/members", timeoutMs: 30_000 });
      const reason = id === 2n ? "unable to get local issuer certificate" : "IP: 127.0.0.1 is not in the cert's list";
      // No byte of the request has left, so the call cannot have had an effect.
      await expect(request).rejects.toMatchObject({ message: expect.stringContaining(reason), connected: false });
    }
    own.remove();
  });

  it("uses replaced certificates for new connections, and keeps the open ones", async () => {
    const own = new CertificateFiles();
    const next = createAuthority("next");
    for (const name of ["one", "two"]) own.write(name, authority.issue(name, "both"));
    own.text("ca.crt", authority.cert);
    const [a, b] = await pair(
      { tls: memberTls(own, "one") },
      { tls: memberTls(own, "two"), handle: async () => ({ status: 200, body: "ok" }) },
    );
    const call = (): Promise<unknown> => a.transport.request(2n, { method: "GET", path: "/x", timeoutMs: 30_000 });
    await call();
    // As an operator does it: both authorities first, then the certificates, then only the new authority.
    own.text("ca.crt", authority.cert + next.cert);
    for (const name of ["one", "two"]) own.write(name, next.issue(`next ${name}`, "both"));
    own.text("ca.crt", next.cert);
    const c = await openMember(3n, { tls: memberTls(own, "one") });
    introduce(a, b, c);
    await until(
      "new streams",
      () => c.transport.activeSince(1n) !== undefined && c.transport.activeSince(2n) !== undefined,
    );
    a.transport.send([heartbeat(1n, 2n, 3)]);
    await until("a message on the old stream", () => b.received.length === 1);
    expect(a.lines.filter(({ msg }) => msg.startsWith("lost TCP"))).toEqual([]);
    expect([...refusals(a), ...refusals(b), ...refusals(c)]).toEqual([]);
    own.remove();
  });
});
