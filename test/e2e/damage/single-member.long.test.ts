/** A member without peers serves again with nothing but the commands in its log. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { supersededMark } from "../../../src/server/datadir/files/markers.ts";
import { readTimelineFile } from "../../../src/server/datadir/timeline/timeline-file.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { archived } from "../../server/archive/disaster.ts";
import { type MemberProcess, quorate } from "../../support/cluster.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";

function typed(command: string, input = "") {
  const env = { ...process.env, PATH: `${dirname(quorate)}:${process.env.PATH}` };
  return spawnSync("sh", ["-c", command], { env, input, encoding: "utf8" });
}

async function refusalOf(member: MemberProcess): Promise<{ advice: string; command: string }> {
  return JSON.parse((await member.failToStart()).trimEnd().split("\n").at(-1) as string);
}

test("the refusal names the archive, and its command asks before a loss and keeps the old data", async () => {
  const cluster = await startForTest(1, [`--archive=file://${directoryForTest()}`]);
  const member = cluster.member(0);
  await cluster.client().put("a", "1");
  await archived(cluster);
  await member.kill("SIGTERM");
  rmSync(join(member.dataDir, "member/wal"), { recursive: true });

  const { advice, command } = await refusalOf(member);
  expect(advice).toMatch(/in the archive file:\S+ has revision 2\./);
  expect((await refusalOf(member.variant(["--heal"]))).command).toBe(command);
  expect(typed(command)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(`${command} --yes --without-auth\n`),
  });
  expect(readdirSync(member.dataDir)).toEqual(["member"]);

  expect(typed(command, "y\n")).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/the writes after revision 2[\s\S]*WITHOUT authentication/),
  });
  expect(readdirSync(member.dataDir)).toEqual(["before-restore-1", "member"]);
  await cluster.start();
  expect(String((await cluster.client().get("a"))?.value)).toBe("1");
  await cluster.client().put("b", "1");
});

test("the refusal of a damaged placeholder has the command, which asks before it restores superseded data", async () => {
  const cluster = await startForTest(1);
  const member = cluster.member(0);
  await cluster.client().put("a", "1");
  await member.kill("SIGTERM");
  writeFileSync(join(member.dataDir, "member/snap/db"), "");
  const { command } = await refusalOf(member);
  const { history } = await readTimelineFile(nodeDisk, join(member.dataDir, "member"));
  writeFileSync(join(member.dataDir, "member", supersededMark(history?.id ?? "")), "");
  expect(typed(command)).toMatchObject({ status: 1, stderr: expect.stringContaining("this data is superseded") });
  expect(typed(command, "y\n")).toMatchObject({ status: 0, stdout: expect.stringContaining("1 key") });
});

test("the refusal has the command if only the store from before a snapshot is left", async () => {
  const cluster = await startForTest(1);
  const member = cluster.member(0);
  await cluster.client().put("a", "1");
  await member.kill("SIGTERM");
  rmSync(join(member.dataDir, "member/wal"), { recursive: true });
  renameSync(join(member.dataDir, "member/state"), join(member.dataDir, "member/state.old"));
  const { command } = await refusalOf(member);
  expect(typed(command, "y\n")).toMatchObject({ status: 0, stdout: expect.stringContaining("1 key") });
});

test("the refusal of a member whose peers serve offers no restore", async () => {
  const cluster = await startForTest(3);
  const member = cluster.member(0);
  await member.kill("SIGTERM");
  const path = join(member.dataDir, "member/state/table/CURRENT");
  writeFileSync(path, readFileSync(path).fill(0));
  const { advice, command } = await refusalOf(member);
  expect(advice).toContain("Other members are running, so run `quorate heal`");
  expect(command).toBeUndefined();
});
