/** any-damage.ci.test.ts and live-copy.ci.test.ts compare the appraisal with the restore. */
import { expect, test } from "vitest";
import { appraise } from "../../../../src/server/recovery/restore/appraise.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../../storage/store/memory-store.ts";
import { LivedMember, put } from "./lived-member.ts";

const PLACE = { dataDir: "/data", walDir: "/data/member/wal" };

/** A running member on a disk in memory, as in the simulator. Its store has revision 2, and its log has two more writes. */
async function running() {
  const disk = new MemoryDisk();
  const openBackend = (directory: string) => openMemoryStore({ disk, directory });
  const member = await LivedMember.found(PLACE.dataDir, {}, { disk, openBackend });
  await member.write(put("a", "1"));
  await member.data.backend.flush();
  await member.write(put("b", "1"), put("c", "1"));
  return { disk, member };
}

test("there is no appraisal without data", async () => {
  expect(await appraise(PLACE, { disk: new MemoryDisk() })).toBeUndefined();
});

test("sound data is appraised while it is open", async () => {
  const { disk, member } = await running();
  const { clusterId, memberId, wal } = member.data;
  expect(await appraise(PLACE, { disk })).toEqual({
    revision: 2,
    term: 2,
    index: wal.lastIndex,
    unapplied: 2,
    lacks: [],
    hasAuth: false,
    members: [expect.objectContaining({ id: memberId })],
    clusterId,
  });
});

test("a lost log is no lack, but a lost table beside it is", async () => {
  const { disk, member } = await running();
  const { lastIndex } = member.data.wal;
  await member.stop();
  await disk.removeTree(PLACE.walDir);
  expect(await appraise(PLACE, { disk })).toMatchObject({ revision: 2, index: lastIndex - 2, unapplied: 0, lacks: [] });
  await disk.removeTree("/data/member/state/table");
  expect((await appraise(PLACE, { disk }))?.lacks).toEqual(["the latest changes of leases, users and roles"]);
});
