import fs from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { openDirectory } from "../../../src/server/archive/thread/directory.ts";

test("the error for another user's archive names the path and the remedy", async () => {
  // Root may read everything, so the test cannot rely on a mode.
  const opendir = vi.spyOn(fs, "opendirSync").mockImplementation(() => {
    throw Object.assign(new Error("EACCES: permission denied, opendir"), { code: "EACCES" });
  });
  onTestFinished(() => opendir.mockRestore());
  await expect(openDirectory("/mnt/backups/prod").list("", "")).rejects.toThrow(
    "permission denied to read /mnt/backups/prod: run as the user that owns the archive",
  );
});
