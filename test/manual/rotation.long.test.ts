import { expect, test, vi } from "vitest";
import { freePlaces } from "../support/cluster.ts";
import { block, commandsOf, testThatBlocksRan } from "./blocks.ts";
import { Terminal } from "./terminal.ts";

const NAMES = ["m1", "m2", "m3"];
const rootIn = (dir: string): string => `--cert ${dir}/root/tls.crt --key ${dir}/root/tls.key`;

test("a cluster serves new connections at each moment of a CA rotation", { timeout: 600_000 }, async () => {
  const places = (await freePlaces(12)).filter(({ client, peer }) => peer === client + 1);
  await using terminal = await Terminal.open(places);
  const [create = "", ...rest] = commandsOf(block("certs m1="));
  await terminal.type(create);
  // The members read copies, as they would on their own machines.
  await terminal.type("cp -r certs live\ncp -r certs former\nsed -i s,certs/,live/, certs/*/quorate.yaml");
  const members = await Promise.all(rest.slice(0, 3).map((start, i) => terminal.serve(start, i)));
  await terminal.type(rest[3] as string);
  const etcdctl = `etcdctl --cacert live/root/ca.crt ${rootIn("live")}`;
  const copy = async (...names: string[]): Promise<void> => {
    for (const name of names) {
      await terminal.type(`cp certs/${name}/*.crt live/${name}`);
      for (const port of [2379, 22379, 32379])
        await terminal.type(`ETCDCTL_ENDPOINTS=127.0.0.1:${port} ${etcdctl} put k ${name}`);
    }
  };
  const doctor = () => terminal.type(block("doctor --cacert certs/ca.crt"));
  const check = () => terminal.type(block("--cacert certs/new-ca.crt"));

  await terminal.type(block("--rotate-ca trust"));
  await copy("m1", "m2");
  await expect(doctor()).rejects.toThrow("--trusted-ca-file differs on m3");
  await copy("m3", "root");
  await vi.waitFor(doctor, 90_000);

  await terminal.type(block("--rotate-ca sign"));
  await copy("m1", "root", "m2");
  await expect(
    terminal.type(`ETCDCTL_DIAL_TIMEOUT=5s ${block("--cacert certs/new-ca.crt")} --command-timeout=5s`),
  ).rejects.toThrow("unhealthy");
  await copy("m3");
  await check();

  await terminal.type(block("--rotate-ca retire"));
  await copy(...NAMES, "root");
  await vi.waitFor(doctor, 90_000);
  // With TLS 1.3, the refusal comes after curl's handshake. With HTTP/2, curl's error then depends on how far the request has come.
  const ask = (dir: string) =>
    terminal.type(`curl -sS --http1.1 --cacert certs/ca.crt ${rootIn(dir)} https://127.0.0.1:2379/health`);
  expect(await ask("certs")).toContain('"health":"true"');
  await expect(ask("former")).rejects.toThrow(/curl: \((35|5\d)\)/);

  // A further member knows only the new CAs, and the others have never restarted.
  await terminal.type(`${block("certs m4=")}\ncp -r certs/m4 live`);
  await terminal.serve("bin/quorate --config-file certs/m4/quorate.yaml", 3);
  expect(await terminal.type(`ETCDCTL_ENDPOINTS=127.0.0.1:12379 ${etcdctl} get k`)).toBe("k\nroot\n");
  for (const { log } of members) expect(log).not.toContain("rejected connection on peer endpoint");
});

testThatBlocksRan(import.meta.url);
