/** The commands of docs/from-etcd.md, with one cluster of etcd. Each test continues where the previous one ended. */
import { symlinkSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { MemberProcess } from "../support/cluster.ts";
import { etcdBinary } from "../support/etcdctl.ts";
import { block, commandsOf, testThatBlocksRan } from "./blocks.ts";
import { expectEqualHashes, flagsOf, Terminal } from "./terminal.ts";

let terminal: Terminal;
let first: MemberProcess;

beforeAll(async () => {
  terminal = await Terminal.open();
  symlinkSync(etcdBinary, terminal.path("bin/etcd"));
  [first] = await Promise.all([
    terminal.serve(`etcd ${flagsOf("infra", 0)} --data-dir=/var/lib/etcd`),
    ...[1, 2].map((i) => terminal.serve(`etcd ${flagsOf("infra", i)}`, i)),
  ]);
  await terminal.type("etcdctl put writer etcd\netcdctl snapshot save backup.db");
});
afterAll(() => terminal.cluster.destroy());

const writer = async (): Promise<string> => (await terminal.type("etcdctl get writer --print-value-only")).trim();
const stopAll = () => Promise.all(terminal.cluster.members.map((member) => member.kill()));

test("replace a member, verify it, and return it to etcd", async () => {
  await first.kill("SIGTERM");
  const adopted = await terminal.serve(block("--adopt-etcd --name infra1"));
  expect(await writer()).toBe("etcd");
  await terminal.type("etcdctl put writer quorate");
  const verified = await terminal.type(block("endpoint hashkv --cluster"));
  expect(verified.match(/is healthy/g)).toHaveLength(3);
  expectEqualHashes(verified);

  await adopted.kill("SIGTERM");
  await terminal.type("mv /var/lib/etcd data/quorate1");
  await terminal.type(block("adopt --back data/quorate1"));
  await terminal.type("mv data/quorate1 /var/lib/etcd");
  first.start();
  await first.ready();
  expect(await writer()).toBe("quorate");
});

test("import the directory of an etcd that has crashed", async () => {
  await terminal.type("etcdctl put writer crashed");
  await stopAll();
  await terminal.serveRestored(block("quorate import"));
  expect(await writer()).toBe("crashed");
});

test("rehearse on a copy: each program reads what the previous one wrote", async () => {
  await stopAll();
  const read: string[] = [];
  for (const command of commandsOf(block("adopt --check copy"))) {
    if (/^(etcd|quorate) --/.test(command)) {
      const member = await terminal.serve(command);
      read.push(await writer());
      await terminal.type(`etcdctl put writer program${read.length}`);
      await member.kill("SIGINT");
    } else await terminal.type(command);
  }
  expect(read).toEqual(["etcd", "program1", "program2"]);
});

testThatBlocksRan(import.meta.url);
