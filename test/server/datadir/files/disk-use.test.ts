import { randomBytes } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { measureDiskUse } from "../../../../src/server/datadir/files/disk-use.ts";
import { configOf } from "../../../../src/tools/cli/data/member-config.ts";
import { withFolder } from "../../../support/harness.ts";

const UNIT = 256 << 10;

test("the files of a member are summed by their kind, and the audit log includes its old files", () =>
  withFolder(async (folder) => {
    const config = configOf({ "data-dir": join(folder, "data"), "audit-log": join(folder, "audit.log") });
    expect(await measureDiskUse(config)).toEqual([]);
    const files = {
      "data/member/state/table/1.ldb": 1,
      "data/member/wal/1.wal": 2,
      "data/damaged-1/state/1": 3,
      "audit.log": 1,
      "audit-2026-01-02T15-04-05.678.log": 4,
    };
    for (const [name, units] of Object.entries(files)) {
      await mkdir(dirname(join(folder, name)), { recursive: true });
      await writeFile(join(folder, name), randomBytes(units * UNIT), { flush: true });
    }
    const uses = await measureDiskUse(config);
    expect(Object.fromEntries(uses.map(({ kind, bytes }) => [kind, Math.round(bytes / UNIT)]))).toEqual({
      store: 1,
      wal: 2,
      replaced: 3,
      audit: 5,
      other: expect.any(Number),
    });
  }));
