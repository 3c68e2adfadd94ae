import { expect, test } from "vitest";
import { freePlaces } from "../support/cluster.ts";
import { block, commandsOf, testThatBlocksRan } from "./blocks.ts";
import { Terminal } from "./terminal.ts";

const as = (name: string): string => `--cacert certs/ca.crt --cert certs/${name}/tls.crt --key certs/${name}/tls.key`;

test("five commands start a secure cluster, which grows and renews its certificates", {
  timeout: 300_000,
}, async () => {
  const places = (await freePlaces(12)).filter(({ client, peer }) => peer === client + 1);
  await using terminal = await Terminal.open(places);
  const [create = "", ...rest] = commandsOf(block("certs m1="));
  expect(rest).toHaveLength(4);
  await terminal.type(create);
  const members = await Promise.all(rest.slice(0, 3).map((start, i) => terminal.serve(start, i)));
  expect(await terminal.type(rest[3] as string)).toBe("OK\n");

  const [start = ""] = /quorate --config-file.*/.exec(await terminal.type(block("certs m4="))) ?? [];
  const joining = terminal.serve(start, 3);
  await expect(terminal.type(`etcdctl ${as("app")} get k`)).rejects.toThrow("permission denied");
  await expect(terminal.type(`etcdctl ${as("m1")} get k`)).rejects.toThrow(/user name is empty|permission denied/);
  expect(await terminal.type(`etcdctl ${as("app")} --user root:$(cat certs/root-password) get k`)).toBe("k\nv\n");
  const askPeerPort = (name: string) => terminal.type(`curl -sS ${as(name)} https://127.0.0.1:2380/members`);
  expect(await askPeerPort("m2")).toContain('"name":"m3"');
  await expect(askPeerPort("root")).rejects.toThrow(/curl: \((35|5\d)\)/);
  expect(await terminal.type(`quorate endpoint health --local ${members[0]?.pid}`)).toContain('"health":"true"');
  await joining;

  const former = terminal.read("certs/m1/tls.crt");
  await terminal.type(block("quorate certs --renew"));
  const shown = await terminal.type(
    "true | openssl s_client -connect 127.0.0.1:2379 -CAfile certs/ca.crt -cert certs/app/tls.crt " +
      "-key certs/app/tls.key -x509_strict -verify_return_error -verify_ip 127.0.0.1",
  );
  expect(shown).toContain(terminal.read("certs/m1/tls.crt"));
  expect(shown).not.toContain(former);
  expect(await terminal.type(`ETCDCTL_ENDPOINTS=127.0.0.1:12379 etcdctl ${as("root")} get k`)).toBe("k\nv\n");
});

testThatBlocksRan(import.meta.url);
