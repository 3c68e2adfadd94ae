/** The first election after a restart. Each test restarts several times, because the election timeouts are random. */
import { expect, test } from "vitest";
import { type Host, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import type { Stage } from "../joining/stage.ts";
import { startAll } from "./steps.ts";

const RESTARTS = 20;

const termOf = (host: Host): number => host.server.status().raftTerm;
const hasLeader = (host: Host): boolean => (host.pod.process?.server?.status().leader ?? 0n) !== 0n;

/** Returns the time from the start until all members know a leader. `patient` gets a long election timeout. */
async function restart(hosts: readonly Host[], downMs: number, { sleep, world }: Stage, patient?: Host) {
  for (const host of hosts) host.kill();
  await sleep(downMs);
  const startedAt = world.now;
  for (const host of hosts) host.start(...(host === patient ? ["--election-timeout=50000"] : []));
  while (!hosts.every(hasLeader) && world.now - startedAt < 60_000) await sleep(10);
  const leaderlessMs = world.now - startedAt;
  for (const host of hosts) await host.serves();
  await sleep(1_000);
  return leaderlessMs;
}

test.for(["all members", "both followers"])("no random timeout delays the election after a restart of %s", (victims) =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    await startAll(hosts);
    const times = [];
    for (let round = 0; round < RESTARTS; round++) {
      const restarted = hosts.filter((host) => victims === "all members" || !host.isLeader);
      times.push(await restart(restarted, 3_000, stage));
    }
    expect(Math.max(...times)).toBeLessThan(400);
  }),
);

test("a member with a longer election timeout does not take the lead", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    await startAll(hosts);
    for (const patient of hosts) {
      for (let round = 0; round < RESTARTS / hosts.length; round++) {
        await restart(hosts, 3_000, stage, patient);
        expect(patient.isLeader).toBe(false);
      }
    }
  }));

test.for([100, 200])("followers that restart at once keep their leader, with a heartbeat every %i ms", (heartbeatMs) =>
  play([INITIAL_MEMBERS, `--heartbeat-interval=${heartbeatMs}`], async (hosts, stage) => {
    const [leader, ...followers] = await startAll(hosts);
    const term = termOf(leader);
    for (let round = 0; round < RESTARTS; round++) await restart(followers, 37 * round, stage);
    expect(termOf(leader)).toBe(term);
  }),
);
