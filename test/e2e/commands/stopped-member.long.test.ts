/** `quorate hashkv`, `status` and `defrag` with the data of a real member. test/tools/cli/data-commands.test.ts has the details. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";

let cluster: Cluster;
let member: MemberProcess;

beforeAll(async () => {
  cluster = await startCluster(1, ["--backend-batch-interval=1m"]);
  member = cluster.member(0);
});
afterAll(() => cluster?.destroy());

/** Returns the JSON that a subcommand prints for the member's directory. */
async function printed(command: string, path = member.dataDir): Promise<Record<string, unknown>> {
  const { code, stdout, stderr } = await run(quorate, [command, path, "--write-out=json"]);
  if (code !== 0) throw new Error(`quorate ${command}: exit ${code}\n${stderr}`);
  return JSON.parse(stdout) as Record<string, unknown>;
}

test("a running member is refused; after a crash and after a stop, the hash is that of the running member", async () => {
  const client = cluster.client(member);
  for (let i = 0; i < 30; i++) await client.put(`key${i % 7}`, `value ${i}`);
  await client.unary(rpcs.KVDeleteRange, { key: "key3" });
  // The hash of `status` includes compacted rows until their removal is on disk.
  await client.unary(rpcs.KVCompact, { revision: 12, physical: true });
  await client.put("last", "written just before the crash");
  const { hash, hashRevision, compactRevision } = await client.hashKv();
  const expected = { hash, hashRevision, compactRevision };
  for (const command of ["hashkv", "status", "defrag"]) {
    const { code, stdout, stderr } = await run(quorate, [command, member.dataDir]);
    expect([code, stdout, stderr]).toEqual([
      1,
      "",
      `Error: ${member.dataDir} is in use by process ${member.pid}: stop this member first\n`,
    ]);
  }
  const saved = join(cluster.directory, "saved.db");
  const blobs: Uint8Array[] = [];
  for await (const { blob } of client.stream(rpcs.MaintenanceSnapshot, {})) blobs.push(blob);
  await writeFile(saved, Buffer.concat(blobs));
  const { totalSize, ...status } = await printed("status", saved);
  expect(await printed("hashkv", saved)).toEqual(expected);

  await member.kill("SIGKILL");
  expect(await printed("hashkv")).toEqual(expected);
  expect(await printed("status")).toMatchObject(status);

  member.start();
  await cluster.ready();
  await member.kill("SIGTERM");
  await printed("defrag");
  expect(await printed("hashkv")).toEqual(expected);
  member.start();
  await cluster.ready();
  expect(await client.hashKv()).toMatchObject(expected);
});
