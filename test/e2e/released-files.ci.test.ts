/** The kinds of files that 0.3.0 was the first release to write. See test/fixtures/released. */
import { execFileSync } from "node:child_process";
import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import type { Backend } from "../../storage/backend.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { hashKv, restoreMvcc } from "../../storage/mvcc-walk.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { noise } from "../storage/store-fixtures.ts";
import { quorate, root } from "../support/cluster.ts";
import { createForTest, directoryForTest } from "../support/fixtures.ts";
import { createRandom } from "../support/random.ts";
import { builtRelease } from "../support/released-version.ts";
import { succeed } from "./data-moves.ts";

const RELEASE = "b888c1cc";
const SLOW = { timeout: 400_000 };
/** As the release has reported them. */
const HASH = { hash: 3_956_022_739, hashRevision: 77, compactRevision: 56 };

function extracted(directory = directoryForTest()): string {
  execFileSync("tar", ["-xzf", join(root, "test", "fixtures", "released", `${RELEASE}.tgz`), "-C", directory]);
  return directory;
}
const printed = async (...words: string[]): Promise<string> => (await succeed(quorate, ...words)).stdout;

test("a member has its history, keys, lease and users, and continues its audit log", SLOW, async () => {
  const cluster = await createForTest(1, (_place, _all, directory) => [
    "--name=r1",
    "--force-new-cluster",
    `--audit-log=${directory}/audit1.log`,
  ]);
  const [directory, member] = [extracted(cluster.directory), cluster.member(0)];
  renameSync(join(directory, "r1"), member.dataDir);
  expect(JSON.parse(await printed("inspect", "--json", member.dataDir)).members).toMatchObject([
    { damage: [], history: { id: "38da421c46af5836", origin: "founded" }, state: { appliedIndex: 94, keys: 44 } },
  ]);
  const lines = readFileSync(`${directory}/audit1.log`, "utf8");
  await cluster.start();
  const client = cluster.client();
  expect(await client.hashKv()).toMatchObject(HASH);
  expect((await client.unary(rpcs.LeaseLeaseLeases, {})).leases).toEqual([{ ID: 0xc982edab3fc8dn }]);
  expect((await client.unary(rpcs.AuthUserGet, { name: "ann" })).roles).toEqual(["ops"]);
  expect((await client.unary(rpcs.AuthRoleGet, { role: "ops" })).perm).toMatchObject([
    { key: "/app/", rangeEnd: "/app0" },
  ]);
  await client.unary(rpcs.KVDeleteRange, { key: "/app/2" });
  await member.kill("SIGTERM");
  expect(readFileSync(`${directory}/audit1.log`, "utf8")).toContain(lines);
  const deletes = await printed("audit", "--deleted", ...[1, 2, 3].map((n) => `${directory}/audit${n}.log`));
  expect(deletes.match(/deleted .*/g)).toEqual(["deleted /app/1, /app/10, /app/11 and 8 more", "deleted /app/2"]);
});

test("the archive restores the same keys and history", SLOW, async () => {
  const directory = extracted();
  await printed("restore", `file://${directory}/archive`, `--data-dir=${directory}/new`, "--bump-revision=0");
  expect(JSON.parse(await printed("hashkv", `${directory}/new`, "-w", "json"))).toEqual(HASH);
});

test("a large store starts from the key files of the release", SLOW, async () => {
  const released = await import(join(builtRelease(RELEASE), "storage", "store", "memory-store.ts"));
  const options = { disk: new MemoryDisk(), directory: "/state", largeBytes: 0 };
  const written: Backend = await released.openMemoryStore(options);
  const { mvcc } = await restoreMvcc(written);
  mvcc.beginChange();
  for (let i = 0; i < 20; i++) mvcc.put(`key ${i}`, noise(createRandom(i), 20_000), 0n);
  mvcc.endChange();
  const hash = await hashKv(written, mvcc, 2, mvcc.compactRevision);
  await written.flush();
  await written.close();

  const read = new Set<string>();
  options.disk.before = ({ kind, path }) => void (kind === "read" && read.add(path.slice(-4)));
  const store = await openMemoryStore(options);
  expect(await hashKv(store, (await restoreMvcc(store)).mvcc, 2, mvcc.compactRevision)).toBe(hash);
  expect([read.has(".key"), read.has(".seg")]).toEqual([true, false]);
  await store.close();
});
