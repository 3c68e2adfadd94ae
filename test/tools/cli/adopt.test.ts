import { readdir, truncate } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { readSnapFile, snapFilesIn } from "../../../src/server/datadir/etcd/etcd-snap-files.ts";
import { release } from "../../../src/server/datadir/start/member-data.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { temporaryDirectory } from "../../embed/fixtures.ts";
import { addition, member, versionChange } from "../../server/datadir/etcd-directory.ts";
import { openMember } from "./saved-state.ts";
import { typed } from "./terminal.ts";

const LEARNERS = [7n, 8n, 9n];

let dataDir: string;
beforeEach(async () => {
  dataDir = join(temporaryDirectory(), "a");
  const data = await openMember({ "data-dir": dataDir });
  // Entries of etcd 3.5 do not contain the limit, so it depends on the flag of each member.
  const entries = [versionChange(2, "3.5.0"), ...LEARNERS.map((id, place) => addition(place + 3, member(id, true)))];
  await data.wal.append({ entries, hardState: { term: 2, vote: data.memberId, commit: 5 }, mustSync: true });
  await release(data);
});

async function learners(): Promise<readonly bigint[] | undefined> {
  const [newest = ""] = await snapFilesIn(nodeDisk, join(dataDir, "member", "snap"));
  return (await readSnapFile(nodeDisk, newest))?.confState.learners;
}

test.each([
  ["the default", [], 1],
  ["--max-learners=2", ["--max-learners=2"], 2],
  ["--max-learners=3", ["--max-learners=3"], 3],
] as const)("adopt --back applies the rest of the log with the limit of the member: %s", async (_, flags, expected) => {
  expect(await typed(["adopt", "--back", dataDir, ...flags])).toMatchObject({ code: 0 });
  expect(await learners()).toEqual(LEARNERS.slice(0, expected));
});

test("adopt --back names the quota that etcd needs, also when it is repeated", async () => {
  const back = async () => (await typed(["adopt", "--back", dataDir])).out;
  expect(await back()).toContain("--quota-backend-bytes=2097152 or more; the default of 2 GiB is enough");
  await truncate(join(dataDir, "member", "snap", "db"), 2 ** 31);
  expect(await back()).toContain("--quota-backend-bytes=2684354560 or more; the default of 2 GiB is TOO LOW");
});

test("adopt --back refuses an invalid --max-learners without a change", async () => {
  const before = await readdir(join(dataDir, "member"));
  const { code, err } = await typed(["adopt", "--back", dataDir, "--max-learners=many"]);
  expect(code).toBe(2);
  expect(err).toContain('invalid value "many" for flag -max-learners');
  expect(await readdir(join(dataDir, "member"))).toEqual(before);
});
