import { request } from "node:http";
import { describe, expect, test } from "vitest";
import { etcdctl } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { freePort, freePorts } from "../../support/ports.ts";
import { joining, patiently } from "../../support/reconfigure.ts";
import { createSecured } from "../../support/secured.ts";

/** Resolves with the status of the response, or with the code of the error. */
function statusOf(place: { readonly port: number } | { readonly socketPath: string }, path: string): Promise<unknown> {
  return new Promise((resolve) => {
    const sent = request({ host: "127.0.0.1", ...place, path, agent: false }, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    sent.on("error", (error: NodeJS.ErrnoException) => resolve(error.code));
    sent.end();
  });
}

describe("the addresses of a member", () => {
  test("HTTP with addresses of its own leaves only gRPC at the others", async () => {
    const http = await freePort();
    const member = (await startForTest(1, [`--listen-client-http-urls=http://127.0.0.1:${http}`])).member(0);
    expect(await etcdctl([member.endpoint], "put", "k", "v")).toBe("OK\n");
    expect(await statusOf({ port: member.clientPort }, "/health")).toBe("ECONNRESET");
    expect(await statusOf({ port: http }, "/health")).toBe(200);
    for (const traffic of ["grpc", "http"]) await member.logged(`"traffic":"${traffic}"`);
  });

  test("Unix sockets serve clients and members, with and without TLS, also after the member was killed", async () => {
    const { files, paths, authority } = createSecured();
    // Clients of etcd compare the name of the socket with the certificate, and members compare "localhost".
    const names = { names: ["secure.sock", "localhost"], addresses: [] };
    const own = files.write("member", authority.issue("member", "both", 30, names));
    const at = (name: string): string => `${files.directory}/${name}.sock`;
    const sockets = { client: at("client"), secure: at("secure"), peer: at("peer") };
    const peerFlags = (url: string): string[] => [
      `--listen-peer-urls=${url}`,
      `--initial-advertise-peer-urls=${url}`,
      `--peer-cert-file=${own.cert}`,
      `--peer-key-file=${own.key}`,
      `--peer-trusted-ca-file=${paths.trustedCaFile}`,
    ];
    const current = await startForTest(1, ({ client }) => [
      `--listen-client-urls=http://127.0.0.1:${client},unix://${sockets.client},unixs://${sockets.secure}`,
      `--initial-cluster=m1=unixs://${sockets.peer}`,
      `--cert-file=${own.cert}`,
      `--key-file=${own.key}`,
      ...peerFlags(`unixs://${sockets.peer}`),
    ]);
    const member = current.member(0);
    for (const life of ["first", "second"]) {
      expect(await etcdctl([`unix://${sockets.client}`], "put", "k", life)).toBe("OK\n");
      expect(await etcdctl([`unixs://${sockets.secure}`], "--cacert", paths.trustedCaFile, "get", "k")).toContain(life);
      expect(await statusOf({ socketPath: sockets.client }, "/health")).toBe(200);
      await member.kill();
      expect(await statusOf({ socketPath: sockets.client }, "/health")).toBe("ECONNREFUSED");
      member.start();
      await member.ready();
    }
    // A second member takes part over its own socket.
    const url = `unixs://${current.directory}/m2.sock`;
    const printed = await patiently([member.endpoint], "member", "add", "m2", `--peer-urls=${url}`);
    const initial = /ETCD_INITIAL_CLUSTER="([^"]+)"/.exec(printed)?.[1] as string;
    const [client, peer] = (await freePorts(2)) as [number, number];
    const joined = joining(current, { name: "m2", client, peer }, initial, { extraFlags: peerFlags(url) });
    await joined.ready();
    expect(await etcdctl([joined.endpoint], "get", "k", "--print-value-only")).toBe("second\n");
    files.remove();
  });
});
