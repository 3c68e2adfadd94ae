/** Only an old copy of a disk is left, and the archive has the timeline that has replaced it. */
import { spawnSync } from "node:child_process";
import { cpSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { archived } from "../../server/archive/disaster.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { freePort } from "../../support/ports.ts";

test("the first command that is printed keeps the archived writes", { timeout: 200_000 }, async () => {
  const url = `file://${directoryForTest()}`;
  const cluster = await startForTest(1, [`--archive=${url}`, "--archive-interval=100ms"]);
  const member = cluster.member(0);
  const putAndStop = async (key: string): Promise<void> => {
    await cluster.client().put(key, "1");
    await archived(cluster);
    await member.kill("SIGTERM");
  };
  const restore = (peerUrl: string, ...words: string[]) => {
    const own = [`--name=${member.name}`, `--data-dir=${member.dataDir}`, `--initial-advertise-peer-urls=${peerUrl}`];
    return run(quorate, ["restore", ...words, ...own, `--initial-cluster=${member.name}=${peerUrl}`]);
  };
  await putAndStop("early");
  const copy = join(directoryForTest(), "copy");
  cpSync(member.dataDir, copy, { recursive: true });
  const restored = await restore(member.peerUrl, url, "--discard-own-data", "--yes");
  expect(restored.code, restored.stderr).toBe(0);
  await cluster.start();
  await putAndStop("late");
  rmSync(member.dataDir, { recursive: true });
  renameSync(copy, member.dataDir);

  // At another address, the later timeline looks like a copy for staging.
  const moved = `http://127.0.0.1:${await freePort()}`;
  const refused = await restore(moved, `--archive=${url}`, "--discard-own-data", "--confirm-lost", "--yes");
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining(`\n  quorate restore ${url} --timeline `) });
  const { stderr } = await restore(moved, `--archive=${url}`, "--skip-archived-writes");
  expect(stderr).toContain("with its own data");
  expect(stderr).not.toContain("no current data is lost");

  rmSync(join(member.dataDir, "member/wal"), { recursive: true });
  const { command } = JSON.parse((await member.failToStart()).trimEnd().split("\n").at(-1) as string);
  const env = { ...process.env, PATH: `${dirname(quorate)}:${process.env.PATH}` };
  const typed = spawnSync("sh", ["-c", command], { env, input: "y\n", encoding: "utf8" });
  expect(typed.status, typed.stderr).toBe(0);
  await cluster.start();
  expect(await cluster.client().text("late")).toBe("1");
});

test("a file replaces the archive's later writes only with their own flag", { timeout: 200_000 }, async () => {
  const archive = directoryForTest();
  const cluster = await startForTest(1, [`--archive=file://${archive}`, "--archive-interval=100ms"]);
  const member = cluster.member(0);
  const file = join(directoryForTest(), "backup.db");
  expect(await run(quorate, ["snapshot", "save", file, `--endpoints=${member.endpoint}`])).toMatchObject({ code: 0 });
  await cluster.client().put("late", "1");
  await archived(cluster);
  await member.kill("SIGTERM");
  const restore = (...words: string[]) =>
    run(quorate, ["restore", file, ...member.flags, "--discard-own-data", "--yes", ...words]);

  const later = /Loss: .*archive.* later writes.*--skip-archived-writes\n/s;
  expect(await restore()).toMatchObject({ code: 1, stderr: expect.stringMatching(later) });
  renameSync(archive, `${archive}.away`);
  writeFileSync(archive, "not a directory");
  const unread = /Loss: the archive .* cannot be read.*--skip-archived-writes\n/s;
  expect(await restore()).toMatchObject({ code: 1, stderr: expect.stringMatching(unread) });
  rmSync(archive);
  renameSync(`${archive}.away`, archive);

  expect(await restore("--skip-archived-writes")).toMatchObject({ code: 0 });
  await cluster.start();
  expect(await cluster.client().text("late")).toBeUndefined();
});
