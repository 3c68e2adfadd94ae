import { cp, rename, rm } from "node:fs/promises";
import { expect, test } from "vitest";
import { startForTest } from "../../support/fixtures.ts";

test("a member on an older copy of its data says what it has lost, and joins again under another leader", async () => {
  const cluster = await startForTest(3);
  const leader = await cluster.leader();
  const member = await cluster.follower();
  const copy = `${member.dataDir}.copy`;
  await member.kill("SIGTERM");
  await cp(member.dataDir, copy, { recursive: true });
  member.start();
  await cluster.ready();
  const client = cluster.client(leader);
  await client.put("key", "newer");
  // Serializable: the member itself has the key, so it has acknowledged the entry.
  await expect.poll(async () => (await cluster.client(member).range({ key: "key", serializable: true })).count).toBe(1);

  await member.kill("SIGTERM");
  await rm(member.dataDir, { recursive: true });
  await rename(copy, member.dataDir);
  member.start();
  await member.logged("this member has lost log entries that it had acknowledged");

  await leader.kill("SIGTERM");
  leader.start();
  await cluster.ready();
  expect((await cluster.client(member).range({ key: "key" })).count).toBe(1);
});
