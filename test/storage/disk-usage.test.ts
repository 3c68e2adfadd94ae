import { statfsSync } from "node:fs";
import { readFile, statfs } from "node:fs/promises";
import { expect, test, vi } from "vitest";
import { nodeDiskUsage } from "../../storage/disk/disk-usage.ts";

vi.mock("node:fs/promises", { spy: true });

const MIB = 1 << 20;
const [VIRTIOFS, NFS] = [0x6573_5546, 0x6969];

test.runIf(process.platform === "linux").each([
  ["virtiofs, if Node reports the size of a block", { type: VIRTIOFS, frsize: 512 }, 512],
  ["virtiofs, if only the C library does", { type: VIRTIOFS, frsize: 0 }, statfsSync(".").bsize],
  ["NFS, whose blocks are as large as a transfer", { type: NFS, frsize: 0 }, MIB],
])("the free space on %s", async (_, stats, blockBytes) => {
  vi.mocked(statfs).mockResolvedValueOnce({ ...statfsSync("."), bavail: 100, bsize: MIB, ...stats });
  expect(await nodeDiskUsage.freeBytes(".")).toBe(100 * blockBytes);
});

const MACHINE = "         0          0 4294967295\n";
const ROOTLESS = "         0       1000          1\n         1     100000      65536\n";

test.each([
  ["root", 0, MACHINE, 0, 904],
  ["root, while other users have blocks too,", 0, MACHINE, 100, 904],
  ["root, if nothing is reserved,", 0, MACHINE, 1_000, 1_000],
  ["the root of a rootless container", 0, ROOTLESS, 100, 100],
  ["another user", 1_000, MACHINE, 0, 0],
])("on ext4, %s has the blocks that it can write", async (_, uid, map, bavail, blocks) => {
  const full = { type: 0xef53, bsize: 4_096, blocks: 1_000_000, bfree: 5_000, bavail };
  vi.mocked(statfs).mockResolvedValueOnce({ ...statfsSync("."), ...full, frsize: 4_096 } as never);
  if (uid === 0) vi.mocked(readFile).mockResolvedValueOnce(map);
  const spy = vi.spyOn(process, "geteuid").mockReturnValue(uid);
  expect(await nodeDiskUsage.freeBytes(".").finally(() => spy.mockRestore())).toBe(blocks * 4_096);
});
