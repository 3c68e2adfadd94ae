import { once } from "node:events";
import { existsSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { request as httpsRequest } from "node:https";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createAuthority } from "../../support/certificates.ts";
import { type Cluster, createCluster, type MemberProcess } from "../../support/cluster.ts";
import { EtcdctlSession, patient, run } from "../../support/etcdctl.ts";
import { createForTest } from "../../support/fixtures.ts";
import { httpsFlags } from "../../support/secure-cluster.ts";
import { createSecured, type Secured } from "../../support/secured.ts";
import { until } from "../../support/until.ts";

const REJECTED = "rejected connection on client endpoint";

/** One member whose clients use TLS, started with the flags of the manual. */
describe("a member behind TLS", () => {
  let secured: Secured;
  let cluster: Cluster;
  let member: MemberProcess;
  let url: string;
  let client: { readonly cert: string; readonly key: string };

  const flagsOf = (): string[] => ["--cacert", secured.paths.trustedCaFile, "--cert", client.cert, "--key", client.key];
  const etcdctl = (...args: string[]) =>
    run("etcdctl", [`--endpoints=${url}`, ...patient, ...args], { env: { ETCDCTL_API: "3" } });
  const rejections = (): number => member.log.split(REJECTED).length - 1;

  beforeAll(async () => {
    secured = createSecured();
    client = secured.files.write("client", secured.client);
    const { certFile, keyFile, trustedCaFile } = secured.paths;
    cluster = await createCluster(1, (place) => [
      ...httpsFlags(place).filter((flag) => flag.includes("-client-")),
      `--cert-file=${certFile}`,
      `--key-file=${keyFile}`,
      `--trusted-ca-file=${trustedCaFile}`,
    ]);
    member = cluster.member(0);
    url = `https://${member.endpoint}`;
    member.start();
    await member.ready();
    await member.logged("serving client traffic securely");
  });
  afterAll(() => cluster?.destroy().then(() => secured.files.remove()));

  test("etcdctl puts, gets and watches, and finds the member's address in the member list", async () => {
    const watch = new EtcdctlSession([url], ...flagsOf(), "watch", "k");
    const put = await etcdctl(...flagsOf(), "put", "k", "v");
    expect([put.code, put.stdout, put.stderr]).toEqual([0, "OK\n", ""]);
    const get = await etcdctl(...flagsOf(), "get", "k", "--print-value-only");
    expect(get.stdout).toBe("v\n");
    // The watch may have started after the first put.
    for (let n = 0; !watch.output.includes("k\n"); n++) {
      expect(n).toBeLessThan(100);
      await etcdctl(...flagsOf(), "put", "k", `${n}`);
    }
    await watch.until(/PUT\nk\n/);
    await watch.stop();
    expect((await etcdctl(...flagsOf(), "member", "list")).stdout).toContain(url);
    expect((await etcdctl(...flagsOf(), "endpoint", "health", "--cluster")).code).toBe(0);
    expect(member.log).not.toContain(REJECTED);
  });

  test("a client without a certificate, or with one of another authority, is refused and logged", async () => {
    const stranger = secured.files.write("stranger", createAuthority().issue("stranger", "clientAuth"));
    const ca = ["--cacert", secured.paths.trustedCaFile];
    for (const shown of [[], ["--cert", stranger.cert, "--key", stranger.key]]) {
      const before = rejections();
      const put = await etcdctl(...ca, ...shown, "--command-timeout=2s", "put", "k", "refused");
      expect(put.code).not.toBe(0);
      await until("the refusal is logged", () => rejections() > before);
    }
    const lines = member.log.split("\n").filter((line) => line.includes(REJECTED));
    expect(JSON.parse(lines[0] ?? "")).toMatchObject({
      level: "warn",
      "remote-addr": expect.stringMatching(/^127\.0\.0\.1:\d+$/),
      "server-name": "",
      error: "peer did not return a certificate",
    });
    expect(lines.at(-1)).toContain("UNABLE_TO_GET_ISSUER_CERT_LOCALLY");
    expect((await etcdctl(...flagsOf(), "get", "k", "--print-value-only")).stdout).not.toContain("refused");
  });

  test("a client that trusts only another authority does not connect", async () => {
    const other = secured.files.text("other-ca.crt", createAuthority("other").cert);
    const shown = ["--cacert", other, "--cert", client.cert, "--key", client.key];
    const put = await etcdctl(...shown, "--command-timeout=2s", "put", "k", "refused");
    expect(put.code).not.toBe(0);
    expect(put.stderr).toContain("certificate signed by unknown authority");
  });

  test("/health over HTTP/1.1 and HTTP/2, as with curl", async () => {
    const shown = { ca: secured.authority.cert, cert: secured.client.cert, key: secured.client.key };
    const healthy = '{"health":"true","reason":""}';
    const [first] = await once(httpsRequest(`${url}/health`, { ...shown, agent: false }).end(), "response");
    expect([first.statusCode, await text(first)]).toEqual([200, healthy]);
    const session = connectHttp2(url, shown);
    expect(await text(session.request({ ":path": "/health" }))).toBe(healthy);
    session.destroy();
  });

  test("an incomplete handshake is closed after 10 s; plain text and random bytes do no harm", async () => {
    const startedAt = Date.now();
    const closed = (bytes: Buffer): Promise<number> =>
      new Promise((resolve) => {
        const socket = connect({ host: "127.0.0.1", port: member.clientPort }, () => socket.write(bytes));
        socket.on("error", () => undefined);
        socket.on("close", () => resolve(Date.now() - startedAt));
        socket.resume();
      });
    const slow = Array.from({ length: 50 }, () => closed(Buffer.from([0x16, 3, 1, 2, 0, 1])));
    const wrong = [closed(Buffer.from("GET /health HTTP/1.1\r\n\r\n")), closed(Buffer.alloc(5_000, 0xff))];
    expect((await etcdctl(...flagsOf(), "put", "k", "meanwhile")).stdout).toBe("OK\n");
    await Promise.all(wrong);
    for (const took of await Promise.all(slow)) expect(took).toBeGreaterThan(9_000);
    expect((await etcdctl(...flagsOf(), "get", "k", "--print-value-only")).stdout).toBe("meanwhile\n");
  });

  test("new certificates of another authority are used without a restart", async () => {
    const former = flagsOf();
    const next = createAuthority("next");
    secured.files.write("server", next.issue("server", "serverAuth"));
    const nextCa = secured.files.text("ca.crt", next.cert);
    const own = secured.files.write("next-client", next.issue("client", "clientAuth"));
    const put = await etcdctl("--cacert", nextCa, "--cert", own.cert, "--key", own.key, "put", "k", "rotated");
    expect([put.code, put.stdout, put.stderr]).toEqual([0, "OK\n", ""]);
    expect((await etcdctl(...former, "--command-timeout=2s", "get", "k")).code).not.toBe(0);
    await member.logged("client TLS files have changed and are in use");
  });
});

test("a member without its certificate file does not start, reports the reason, and creates no directory", async () => {
  const { files, paths } = createSecured();
  const missing = join(files.directory, "none.crt");
  const cluster = await createForTest(1, ({ client }) => [
    `--listen-client-urls=https://127.0.0.1:${client}`,
    `--cert-file=${missing}`,
    `--key-file=${paths.keyFile}`,
  ]);
  expect(await cluster.member(0).failToStart()).toContain(`cannot read --cert-file ${missing}: ENOENT`);
  expect(existsSync(cluster.member(0).dataDir)).toBe(false);
  files.remove();
});
