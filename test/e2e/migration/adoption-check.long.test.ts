/** `quorate adopt --check` on a stopped etcd whose cluster runs. */
import { readFile, writeFile } from "node:fs/promises";
import { describe, expect, test } from "vitest";
import { differingMembers } from "../../../src/tools/cli/migration/cluster-hashes.ts";
import { quorate } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { databaseOf, digestOf } from "../backup/data-moves.ts";

const VALUE = "a value that is only once in the file";

describe("quorate adopt --check", () => {
  test("names what would be adopted, and the member whose data differs", async () => {
    const three = await startForTest(3, [], etcdBinary);
    await etcdctl(three.endpoints, "put", "key", VALUE);
    for (const client of three.clients) expect(await client.text("key")).toBe(VALUE);
    const stopped = three.member(1);
    const check = (...flags: string[]) => run(quorate, ["adopt", "--check", stopped.dataDir, ...flags]);
    const endpoints = `--endpoints=${three.member(0).endpoint}`;
    const inUse = await check();
    expect(inUse).toMatchObject({ code: 1, stdout: expect.stringContaining("an etcd runs on") });

    await stopped.kill("SIGTERM");
    const before = await digestOf(stopped.dataDir);
    const fine = await check(endpoints);
    expect(fine.stdout).toContain("Hashes of all keys and their history at revision 2:");
    expect(fine.stdout).toContain("revision 2, 1 keys");
    expect(fine.stdout).toContain("Nothing prevents the adoption");
    expect(fine.stdout).toContain(`no hash     m2 (http://${stopped.endpoint})`);
    expect(fine.stdout.match(/m[13] reports version 3\./g)).toHaveLength(2);
    expect(fine.stdout).toContain("Not checked:\n- the flags");
    expect(fine.stdout).toContain(`This will stop working:\n- backups that copy ${databaseOf(stopped)}`);
    expect(fine.code).toBe(0);
    expect(await digestOf(stopped.dataDir)).toBe(before);

    const database = databaseOf(stopped);
    const bytes = await readFile(database, "latin1");
    await writeFile(database, bytes.replaceAll(VALUE, VALUE.toUpperCase()), "latin1");
    const different = await check(endpoints);
    expect(different.stdout).toContain(`- the data of ${stopped.dataDir} differs from that of the other members`);
    expect(different.code).toBe(1);

    await three.member(2).kill();
    const { stdout } = await check(endpoints);
    expect(stdout).toContain(`Not checked:\n- the version of m3: ${three.member(2).peerUrl}`);
    expect(stdout).toContain("2 of 3 hashes could be compared");
  });
});

test("only hashes after the same compaction are compared", () => {
  const hashes = (...list: (readonly [hash: number, compactRevision: number])[]) =>
    list.map(([hash, compactRevision], place) => ({ member: `m${place + 1}`, hash, compactRevision }));
  expect(differingMembers(hashes([1, 5], [1, 5], [2, 5]))).toEqual(["m3"]);
  expect(differingMembers(hashes([1, 5], [1, 5], [2, 7]))).toEqual([]);
  expect(differingMembers(hashes([1, 5], [2, 5]))).toEqual(["m1", "m2"]);
});
