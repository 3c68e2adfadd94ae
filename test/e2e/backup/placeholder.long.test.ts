import { copyFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openBolt } from "../../../storage/bbolt/reader.ts";
import { type Cluster, type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary, patient, run } from "../../support/etcdctl.ts";
import { databaseOf } from "./data-moves.ts";

let cluster: Cluster;
let member: MemberProcess;
let content: Buffer;
let copy: string;
const at = (name: string): string => join(cluster.directory, name);

beforeAll(async () => {
  cluster = await startCluster(1);
  member = cluster.member(0);
  await cluster.client().put("k", "v");
  await run(quorate, ["snapshot", "save", at("backup"), `--endpoints=${member.endpoint}`, ...patient]);
  await member.kill();
  copy = at("copy/member/snap/db");
  await mkdir(dirname(copy), { recursive: true });
  await copyFile(databaseOf(member), copy);
  content = await readFile(copy);
});
afterAll(() => cluster?.destroy());

test("Quorate's commands say that a copy of member/snap/db is no backup", async () => {
  const target = `--data-dir=${at("restored")}`;
  for (const words of [
    ["restore", copy, "--skip-hash-check", target],
    ["status", copy],
    ["import", at("copy"), target],
  ]) {
    expect(await run(quorate, words)).toMatchObject({ code: 1, stderr: expect.stringContaining("contains no data") });
  }
});

test("a member does not start empty on such a copy", async () => {
  expect(await member.variant([`--data-dir=${at("copy")}`]).failToStart()).toContain("contains no data");
});

test("etcdutl fails on it", async () => {
  for (const words of [
    ["snapshot", "status", copy],
    ["snapshot", "restore", copy, "--skip-hash-check", `--data-dir=${at("of-etcd")}`],
    ["defrag", `--data-dir=${member.dataDir}`],
  ]) {
    // etcdutl panics in a second goroutine. In about one of 150 runs, its main one ends the process before the message.
    await expect
      .poll(() => run("etcdutl", words))
      .toMatchObject({ code: 2, stderr: expect.stringContaining("freelist") });
  }
  expect(await readFile(databaseOf(member))).toEqual(content);
});

test("etcd exits at it, with and without a log", async () => {
  for (const dataDir of [member.dataDir, at("copy")]) {
    const etcd = member.variant([`--data-dir=${dataDir}`], etcdBinary);
    etcd.start();
    expect((await etcd.exited()).code).toBeGreaterThan(0);
    expect(etcd.log).toContain("freelist");
  }
  expect(await readFile(databaseOf(member))).toEqual(content);
});

test("it opens as a database without buckets, which earlier versions need to start", async () => {
  const bolt = await openBolt({
    size: async () => content.length,
    read: async (into, from) => content.copy(into, 0, from),
  });
  expect(bolt.buckets).toEqual([]);
});

test("a restored directory has it before its first start", async () => {
  await run(quorate, ["restore", at("backup"), `--data-dir=${at("new")}`]);
  expect(await readFile(at("new/member/snap/db"))).toEqual(content);
});

test("an existing directory gets it, and damage in it prevents no start", async () => {
  await rm(dirname(databaseOf(member)), { recursive: true });
  await cluster.start();
  expect(await readFile(databaseOf(member))).toEqual(content);
  await writeFile(databaseOf(member), Buffer.alloc(content.length, 1));
  await cluster.restart();
  expect(String((await cluster.client().get("k"))?.value)).toBe("v");
});
