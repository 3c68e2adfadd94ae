/** A disk loses the end of the log and the last flushes of the table. Only the segments have the latest revisions. */
import { readFile, truncate, writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { contentOf, restore } from "../../server/recovery/restore/restored.ts";
import type { MemberProcess } from "../../support/cluster.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { filesIn, tableOf, walOf } from "./damage.ts";

const LAST = "the value that only a segment has";

/** The stop flushes the store. */
async function stopAndLoseEnds(member: MemberProcess): Promise<void> {
  await member.kill("SIGTERM");
  for (const path of await filesIn(tableOf(member), /\.log$/)) await truncate(path);
  const [path] = await filesIn(walOf(member), /\.wal$/);
  const bytes = await readFile(path);
  await writeFile(path, bytes.fill(0, bytes.indexOf(LAST)));
}

test("the only member serves no client if its replay shows the loss, and a restore has the last write", async () => {
  const cluster = await startForTest(1);
  const member = cluster.member(0);
  await cluster.client().put("a", "1");
  await member.kill("SIGTERM");
  await cluster.start();
  // This entry takes no revision, so the log seems to have enough entries.
  await cluster.client().unary(rpcs.KVDeleteRange, { key: "missing" });
  await cluster.client().put("b", "1");
  await cluster.client().put("last", LAST);
  await stopAndLoseEnds(member);

  for (let start = 1; start <= 2; start++) {
    const log = await member.failToStart();
    expect(log).not.toContain("ready to serve client requests");
    expect(JSON.parse(log.trimEnd().split("\n").at(-1) as string)).toMatchObject({
      error: expect.stringMatching(/has lost entries.* revision 4,/),
      command: expect.stringContaining("quorate restore"),
    });
  }
  const target = `${directoryForTest()}/new`;
  expect((await restore(member.dataDir, target, "--yes", "--without-auth")).code).toBe(0);
  const { pairs } = await contentOf(target);
  expect([...pairs].map(([key, { value }]) => `${key}=${value}`)).toEqual(["a=1", "b=1", `last=${LAST}`]);
});

test("a member with peers heals", async () => {
  const cluster = await startForTest(3, ["--heal"]);
  const member = cluster.member(0);
  await cluster.client(member).put("last", LAST);
  await stopAndLoseEnds(member);
  await cluster.start([member]);
  expect(member.log).toMatch(/has lost entries.*healing this member|healing this member.*has lost entries/);
  expect(String((await cluster.client(member).get("last"))?.value)).toBe(LAST);
});
