import { statfsSync } from "node:fs";
import { statfs } from "node:fs/promises";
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

test.each([
  [0, 904 * 4_096],
  [1_000, 0],
])("on ext4 without blocks for other users, the user %d has %d free bytes", async (uid, bytes) => {
  const full = { type: 0xef53, bsize: 4_096, blocks: 1_000_000, bfree: 5_000, bavail: 0 };
  vi.mocked(statfs).mockResolvedValueOnce({ ...statfsSync("."), ...full, frsize: 4_096 } as never);
  const spy = vi.spyOn(process, "geteuid").mockReturnValue(uid);
  expect(await nodeDiskUsage.freeBytes(".").finally(() => spy.mockRestore())).toBe(bytes);
});
