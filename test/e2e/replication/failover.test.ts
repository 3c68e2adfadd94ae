import { expect, test } from "vitest";
import { startForTest } from "../../support/fixtures.ts";
import { Load } from "../../support/load.ts";

/** Ends the leader of three members during writes, and starts it again. Returns its log up to its end. */
async function loseLeader(signal: NodeJS.Signals, ...flags: string[]): Promise<string> {
  const cluster = await startForTest(3, flags);
  const load = new Load(cluster.clients, 2, "failover");
  await load.progress(50);
  const leader = await cluster.leader();
  await load.atFullSpeed(leader.kill(signal));
  const { log } = leader;
  await load.progress(50);
  await load.stop();
  await cluster.start([leader]);
  for (const client of cluster.clients) expect(await load.lostAt(client)).toEqual([]);
  return log;
}

test("writes continue after the leader is killed, and no member lacks an acknowledged one", async () => {
  await loseLeader("SIGKILL");
});

test("a leader transfers its leadership before a graceful shutdown", async () => {
  // A transfer may take one election timeout.
  const log = await loseLeader("SIGTERM", "--election-timeout=5000");
  expect(log).toContain("handing leadership over");
  expect(log).not.toContain("leadership was not taken over in time");
});
