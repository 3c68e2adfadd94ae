/** The variables for proxies have the same effect as with etcd's client. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CertificateFiles, createAuthority } from "../../support/certificates.ts";
import { quorate } from "../../support/cluster.ts";
import { etcdBinary, patient } from "../../support/etcdctl.ts";
import { Namespace, PROXY } from "./namespace.ts";

const both = { http_proxy: `http://${PROXY}`, https_proxy: `http://${PROXY}` };

describe("with variables for a proxy", () => {
  const files = new CertificateFiles();
  const authority = createAuthority();
  const trusted = files.text("ca.crt", authority.cert);
  let network: Namespace;

  beforeAll(async () => {
    network = await Namespace.open({
      setup: ["ip address add 10.9.0.1/24 dev near", "ip address add fd00::1/64 dev near nodad"],
      hosts: "10.9.0.1 db.example.test\nfd00::1 db6.example.test",
    });
    const names = { names: ["db.example.test"], addresses: ["10.9.0.1"] };
    const { cert, key } = files.write("server", authority.issue("server", "both", 30, names));
    const flags = [
      "--listen-client-urls=http://0.0.0.0:2379,https://0.0.0.0:2479",
      "--advertise-client-urls=http://10.9.0.1:2379",
      `--cert-file=${cert}`,
      `--key-file=${key}`,
    ];
    await network.start(etcdBinary, "etcd", flags).ready();
  });
  afterAll(async () => {
    await network.close();
    files.remove();
  });

  test.each([
    ["127.0.0.1:2379", both, []],
    ["localhost:2379", both, []],
    ["[::1]:2379", both, []],
    ["10.9.0.1:2379", { http_proxy: PROXY, grpc_proxy: `http://${PROXY}` }, []],
    ["10.9.0.1:2379", { HTTPS_PROXY: `ann:a%40b@${PROXY}` }, ["ann:a@b@10.9.0.1:2379"]],
    ["db6.example.test:2379", both, ["db6.example.test:2379"]],
    ["[fd00::1]:2379", { ...both, NO_PROXY: "other, fd00::/64" }, []],
    ["db.example.test:2379", { ...both, no_proxy: "example.test" }, []],
    ["https://db.example.test:2479", { ...both, no_proxy: "ample.test" }, ["db.example.test:2479"]],
    ["https://10.9.0.1:2479", both, ["10.9.0.1:2479"]],
  ])("a command for %s with %o opens the tunnels %j", async (endpoint, env, tunnels) => {
    const tls = endpoint.startsWith("https") ? [`--cacert=${trusted}`] : [];
    for (const program of ["etcdctl", quorate]) {
      const result = await network.run(program, ["put", "k", "v", `--endpoints=${endpoint}`, ...tls, ...patient], env);
      expect(result, program).toEqual({ code: 0, stdout: "OK\n", stderr: "" });
      expect(network.newTunnels(), program).toEqual(tunnels);
    }
  });

  test("a command says when the proxy is the reason that no member can be reached", async () => {
    const result = await network.run(quorate, ["get", "k", "--endpoints=10.9.0.1:2379"], {
      https_proxy: "127.0.0.1:1",
    });
    expect(result.stderr).toContain("http://10.9.0.1:2379: the proxy of HTTPS_PROXY opened no tunnel");
  });

  test.each([
    ["127.0.0.1", 3000, []],
    ["10.9.0.1", 3010, ["10.9.0.1:2379"]],
  ])("the client library and discovery reach %s in the same way", async (host, port, tunnels) => {
    const program = `
      import { connect } from "quorate/client";
      const client = connect({ endpoints: "http://${host}:2379", timeoutMs: 60_000 });
      await client.put("/_etcd/registry/${port}/_config/size", "1");
      client.close();`;
    const result = await network.run(process.execPath, ["--input-type=module", "--eval", program], both);
    expect(result).toMatchObject({ code: 0, stderr: "" });
    expect(network.newTunnels()).toEqual(tunnels);

    const flags = [
      ...["listen-client", "advertise-client"].map((flag) => `--${flag}-urls=http://127.0.0.1:${port}`),
      ...["listen-peer", "initial-advertise-peer"].map((flag) => `--${flag}-urls=http://127.0.0.1:${port + 1}`),
      `--discovery-endpoints=http://${host}:2379`,
      `--discovery-token=${port}`,
    ];
    await network.start(quorate, `m${port}`, flags, both).ready();
    expect(network.newTunnels()).toEqual(tunnels);
  });

  test.each([
    ["127.0.0.1", 3020, []],
    ["10.9.0.1", 3030, ["10.9.0.1:2379"]],
  ])("heal --endpoints reaches %s in the same way", async (host, port, tunnels) => {
    const words = [
      "heal",
      `--data-dir=${network.directory}/m${port}`,
      `--listen-peer-urls=http://127.0.0.1:${port}`,
      ...["listen-client", "advertise-client"].map((flag) => `--${flag}-urls=http://127.0.0.1:${port + 1}`),
      `--initial-advertise-peer-urls=http://127.0.0.1:${port}`,
      `--endpoints=http://${host}:2379`,
    ];
    // The command learns the peer URL of the etcd only from its answer.
    expect((await network.run(quorate, words, both)).stderr).toContain("Members that run etcd cannot heal others");
    expect(network.newTunnels()).toEqual(tunnels);
  });
});
