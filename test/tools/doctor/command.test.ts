import { createHash } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { backupsAt } from "../../../src/tools/doctor/backups.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { freePort } from "../../support/ports.ts";

test("the report for people has the cause, the next step and the manual, and no colors in a pipe", async () => {
  const endpoint = `127.0.0.1:${await freePort()}`;
  const env = { NO_COLOR: undefined, FORCE_COLOR: undefined };
  const { code, stdout, stderr } = await run(quorate, ["doctor", `--endpoints=${endpoint}`], { env });
  expect({ code, stderr }).toEqual({ code: 20, stderr: "" });
  expect(stdout).toMatch(/^No member can be reached: the connection is refused\.\n\nCRITICAL .*\n/);
  expect(stdout).toMatch(
    /\n {2}Next step +No program listens there\..*\n {2}Manual +docs\/repair\.md#repair-a-cluster\n\ndocs\/findings\.md [^\n]* docs\/troubleshooting\.md [^\n]*\n$/s,
  );
});

test.concurrent.for([
  [["extra"], 128, "accepts no arguments"],
  [["--backup-age=0"], 128, "--backup-age must be longer than 0"],
  [["--backups="], 128, "empty string is passed to --backups"],
  [["--metrics-urls=ftp://x"], 128, "--metrics-urls: ftp://x is not an address"],
  [["-w", "table"], 4, "Use simple or json"],
] as const)("%s is refused", async ([words, code, text]) => {
  const result = await run(quorate, ["doctor", `--endpoints=127.0.0.1:${await freePort()}`, ...words]);
  expect(result).toEqual({ code, stdout: "", stderr: expect.stringContaining(text) });
});

test("only complete snapshots and packed files count as backups", async () => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-doctor-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const snapshot = Buffer.alloc(4_096 + 32);
  snapshot.writeUInt32LE(0xed0cdaed, 16);
  createHash("sha256").update(snapshot.subarray(0, 4_096)).digest().copy(snapshot, 4_096);
  const others = {
    "a.db.part": snapshot,
    "cut.db": snapshot.subarray(0, 4_000),
    "zeros.db": Buffer.alloc(4_128),
    "empty.gz": "",
  };
  for (const [name, content] of Object.entries(others)) await writeFile(join(directory, name), content);
  expect(await backupsAt(directory)).toEqual({ isDirectory: true });
  const named = join(directory, "backup-20200101T000000Z-abc-rev1.db");
  await writeFile(named, snapshot);
  expect((await backupsAt(directory, 0xabcn)).newest?.path).toBe(named);
  expect(await backupsAt(directory, 0xdefn)).toEqual({ isDirectory: true });
  const verdicts = new Map();
  for (const content of [Buffer.from(snapshot).fill(1, 900, 901), snapshot.subarray(0, 4_000)]) {
    await writeFile(named, content);
    expect(await backupsAt(directory, 0xabcn, verdicts)).toEqual({ isDirectory: true, damaged: named });
  }
  await rm(named);
  await writeFile(join(directory, "whole"), snapshot);
  for (const place of [directory, join(directory, "whole")])
    expect((await backupsAt(place)).newest?.path).toBe(join(directory, "whole"));
  expect((await backupsAt(join(directory, "missing"))).error).toContain("ENOENT");
});
