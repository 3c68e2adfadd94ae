/** Moves, failovers and reinstalled sites, during which no setting of a member changes. */
import { expect, test } from "vitest";
import { playOnStage } from "../../server/member/timeline/branch-scene.ts";
import { moveVoters } from "../joining/commands.ts";
import type { Pod } from "../joining/fleet.ts";
import { giveUp, promote } from "../joining/sites/failovers.ts";
import { converge, type Stage } from "../joining/stage.ts";

const LONG_MS = 40_000;

type Listed = "both sites" | "the first site";
type Script = (stage: Stage, first: readonly Pod[], second: readonly Pod[]) => Promise<void>;

function withSites(listed: Listed, archives: boolean, script: Script): Promise<void> {
  return playOnStage({ flags: "plain", founders: 2, members: 2, replicas: 2, archives }, async (stage) => {
    const { fleet } = stage;
    for (const pod of fleet.members) {
      if (listed === "both sites") pod.flags = { standby: fleet.standby.map(({ url }) => url).join() };
      fleet.switchOn(pod, 0);
    }
    await converge(stage, "the bootstrap");
    await script(stage, fleet.wanted, fleet.standby);
  });
}

async function replaceSite(stage: Stage, lost: readonly Pod[], left: readonly Pod[]): Promise<void> {
  const reconnect = giveUp(stage, lost, left);
  for (const pod of lost) stage.fleet.powerOff(pod);
  await promote(stage, left);
  reconnect();
  for (const pod of lost) {
    stage.fleet.loseDisk(pod);
    pod.mayVote = false;
    stage.fleet.switchOn(pod);
  }
  await converge(stage, "the return of the lost site", left);
}

test.for(["both sites", "the first site"] as const)(
  "each lost site returns as the standby, with %s in the settings",
  (listed) =>
    withSites(listed, false, async (stage, first, second) => {
      await replaceSite(stage, first, second);
      await replaceSite(stage, second, first);
      await replaceSite(stage, first, second);
    }),
);

test.for([
  ["both sites", false, "needs all founders to be empty"],
  ["the first site", true, "a running cluster writes to the archive"],
] as const)(
  "a reinstalled site waits for its link to an idle cluster, with %s in the settings",
  ([listed, archives, reason]) =>
    withSites(listed, archives, async (stage, first, second) => {
      await moveVoters(stage, second);
      stage.ledger.isIdle = true;
      await stage.sleep(LONG_MS);
      const reconnect = stage.faults.separate(first);
      for (const pod of first) stage.fleet.loseDisk(pod);
      await stage.sleep(LONG_MS);
      for (const pod of first) {
        expect(pod.hasLog).toBe(false);
        expect(pod.process?.lastLogged).toContain(reason);
      }
      reconnect();
      await converge(stage, "the return of the link", second);
    }),
);

test.for(["both sites", "the first site"] as const)(
  "the loss of all disks ends in a restore, with %s in the settings",
  (listed) =>
    withSites(listed, true, async (stage, first, second) => {
      await moveVoters(stage, second);
      stage.ledger.isIdle = true;
      await stage.sleep(LONG_MS);
      stage.ledger.keepArchived(Number.POSITIVE_INFINITY);
      for (const pod of stage.fleet.members) {
        stage.fleet.loseDisk(pod);
        pod.mayVote = first.includes(pod);
      }
      await converge(stage, "the restore");
    }),
);

test("a voter with --replica and --stop-wait stays while the majority needs it", () =>
  withSites("both sites", false, async (stage, first, second) => {
    for (const pod of second) {
      pod.flags = { ...pod.flags, "stop-wait": "1h" };
      pod.process?.end("kill");
    }
    await converge(stage, "the new flag");
    const [down, needed] = second as [Pod, Pod];
    await moveVoters(stage, [...second, ...first.slice(1)]);
    stage.fleet.powerOff(down);
    stage.fleet.switchOff(needed);
    await stage.sleep(LONG_MS / 2);
    expect(needed.process?.state).toBe("serving");
  }));
