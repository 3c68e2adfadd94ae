import { expect, onTestFinished, test, vi } from "vitest";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { Scrubber } from "../../../src/server/member/repair/scrubber.ts";
import { INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { until } from "../joining/stage.ts";
import { startAll } from "./steps.ts";

test("a member that becomes the leader while it stops has nothing pending afterwards", () => {
  const stopOfPart = vi.spyOn(Scrubber.prototype, "stop");
  onTestFinished(() => stopOfPart.mockRestore());
  return play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader, follower] = await startAll(hosts);
    const { server } = follower;
    const process = must(follower.pod.process, "the follower runs");
    const roles: string[] = [];
    // Raft goes on until all parts have stopped. This part takes as long as an election.
    stopOfPart.mockImplementationOnce(async () => {
      server.onLeaderChange(({ role }) => roles.push(role));
      await leader.server.moveLeader(server.memberId, PATIENT);
      await stage.sleep(500);
    });
    // The process fails the test if a timer outlives the stop.
    process.stop();
    await until(stage, "the member has stopped", () => process.dead);
    expect(roles.at(-1)).toBe("leader");
  });
});
