/** Schedules with replicas. The fleet restarts each process that ends, and `converge` checks the roles, the timeline and the writes. */
import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { playOnStage } from "../../server/member/timeline/branch-scene.ts";
import { forceNewCluster, moveVoters, orderVoters } from "../joining/commands.ts";
import { changeAddress, roll, scale, TWIN_HOST } from "../joining/episodes.ts";
import { Pod } from "../joining/fleet.ts";
import { snapshot } from "../joining/mistakes.ts";
import { Process } from "../joining/process.ts";
import { expectRetired, noteCopies } from "../joining/sites/checks.ts";
import { emptyAllVoters, giveUp, NOTICED_MS, promote } from "../joining/sites/failovers.ts";
import { cloneOntoReplica, loseTimelineFiles, rollBackReplicas } from "../joining/sites/replicas.ts";
import { converge, type Stage, until, writeAt } from "../joining/stage.ts";

/** Members have restarted and have called each other several times after this time. */
const SETTLED_MS = 8_000;

/** The voters come first. A test uses only as many pods as it has asked for. */
type Script = (stage: Stage, pods: [Pod, Pod, Pod]) => Promise<void>;

function withMachines(voters: number, replicas: number, script: Script): Promise<void> {
  const setup = { flags: "sized", founders: voters, members: voters, replicas, archives: false } as const;
  return playOnStage(setup, (stage) => script(stage, stage.fleet.members as [Pod, Pod, Pod]));
}

function withCluster(voters: number, replicas: number, script: Script): Promise<void> {
  return withMachines(voters, replicas, async (stage, pods) => {
    for (const pod of pods) stage.fleet.switchOn(pod, 0);
    await converge(stage, "the bootstrap");
    await script(stage, pods);
  });
}

const membersAt = ({ process }: Pod) => must(process?.server, "a member that serves").state.cluster.members();

test("a voter that has missed its demotion does not make the only voter withdraw", () =>
  withCluster(3, 0, async (stage, [only, , absent]) => {
    const { fleet, network, sleep } = stage;
    // All members must answer before the first demotion.
    await moveVoters(stage, [only, absent]);
    await moveVoters(stage, fleet.wanted);
    fleet.powerOff(absent);
    await moveVoters(stage, [only]);
    const id = membersAt(only).find(({ name }) => name === absent.name)?.id;
    network.loses = ({ to }) => to === id;
    fleet.switchOn(absent, 0);
    await sleep(SETTLED_MS);
    only.process?.end("kill");
    await sleep(SETTLED_MS);
    expect(absent.process?.applied?.cluster.member(id ?? 0n)?.role).toBe("voter");
    expect(only.process?.state).toBe("serving");
    network.loses = undefined;
    await converge(stage, "the return of the demoted voter", [only]);
  }));

test("a forgotten or leftover --replica changes no role, also with an empty disk or a new address", () =>
  withCluster(3, 1, async (stage) => {
    const { fleet } = stage;
    const pods = fleet.members.slice(2);
    for (const pod of pods) pod.asReplica = !pod.asReplica;
    for (const change of ["restart", "empty disk", "new address", "empty disk and new address"]) {
      for (const pod of pods) {
        pod.process?.end("kill");
        if (change.includes("empty disk")) fleet.loseDisk(pod);
        if (change.includes("new address")) changeAddress(stage, pod);
      }
      await converge(stage, change);
    }
  }));

test("--cluster-size removes nobody during an interrupted move, and shrinks the cluster after the move", () =>
  withCluster(2, 1, async (stage, [first, , replica]) => {
    const { fleet, sleep } = stage;
    const ids = membersAt(first).map(({ id }) => id);
    expect(await orderVoters(stage, [first, replica], (_, interrupt) => interrupt())).toBe("m11 is a voter.");
    for (const { process } of fleet.members) process?.end("kill");
    await sleep(SETTLED_MS);
    await converge(stage, "a restart during a move", fleet.members);
    await sleep(SETTLED_MS);
    expect(membersAt(first).map(({ id }) => id)).toEqual(ids);
    await moveVoters(stage, [first, replica]);
    await moveVoters(stage, fleet.wanted);
    scale(stage, 1);
    await roll(stage);
    await converge(stage, "a smaller size");
  }));

test("empty voters wait for the replica with the only copy, and all join it despite --cluster-size", () =>
  withCluster(2, 1, async (stage) => {
    await emptyAllVoters(stage);
    await converge(stage, "the recovery");
  }));

test("a forced copy of a replica at another address does not stop production", () =>
  withCluster(1, 2, async (stage, [voter, replica, other]) => {
    const { fleet, faults, hardware, random, sleep, fail } = stage;
    // Production keeps calling an initial member that is no member. The copy gets that address.
    const copy = new Pod(TWIN_HOST, hardware, random.split("copy"));
    copy.url = voter.url;
    voter.staleUrl = voter.url;
    changeAddress(stage, voter);
    await converge(stage, "a new address");
    copy.disk = replica.copyDisk();
    fleet.strangers = [copy];
    const reconnect = faults.separate([copy]);
    const onFatal = (error: unknown) => fail("member", String(error));
    copy.process = new Process(stage, copy, fleet.configOf({ ...replica, url: copy.url }), { onFatal });
    await sleep(SETTLED_MS);
    expect(await forceNewCluster(stage, copy, { isLossConfirmed: true })).toContain("m11 leads");
    reconnect();
    await sleep(SETTLED_MS);
    await converge(stage, "meeting the copy");
    other.process?.end("kill");
    await converge(stage, "a restart beside the copy");
    expect(membersAt(copy).map(({ name }) => name)).toEqual([replica.name]);
  }));

test("a late replica keeps its newer writes aside, and the old voter stays retired while it is partitioned again", () =>
  withCluster(1, 2, async (stage, [voter, promoted, late]) => {
    const reconnect = giveUp(stage, [voter, late], [promoted]);
    await promote(stage, [promoted]);
    await writeAt(stage, [late, voter]);
    const checks = [noteCopies(stage, [voter]), noteCopies(stage, [late])];
    reconnect();
    await stage.sleep(NOTICED_MS);
    await writeAt(stage, [late]);
    await expectRetired(stage, [voter]);
    expect(late.process?.timeline).toBe(promoted.process?.timeline);
    stage.faults.separate([voter]);
    voter.process?.end("power loss");
    await expectRetired(stage, [voter]);
    for (const expectCopies of checks) expectCopies();
  }));

test("the promoted member starts beside the old site, which has gone on serving", () =>
  withCluster(1, 1, async (stage, [voter, promoted]) => {
    const reconnect = giveUp(stage, [voter], [promoted]);
    await promote(stage, [promoted]);
    promoted.process?.end("kill");
    reconnect();
    await expectRetired(stage, [voter]);
    await writeAt(stage, [promoted]);
  }));

test("a replica can still be promoted if the promoted member is lost before it has sent its state", () =>
  withCluster(1, 2, async (stage, [voter, first, last]) => {
    const reconnect = giveUp(stage, [voter, first], [last]);
    stage.fleet.powerOff(voter);
    await stage.sleep(NOTICED_MS);
    await forceNewCluster(stage, first, { isLossConfirmed: true });
    first.diskState.stalledUntil = Infinity;
    reconnect();
    await until(stage, "the replica waits for the state", () => last.process?.state === "healing");
    stage.fleet.powerOff(first);
    await stage.sleep(SETTLED_MS);
    await promote(stage, [last]);
  }));

test("a replica that has lost its timeline files does not take its old state into the promoted cluster", () =>
  withCluster(1, 2, async (stage, [voter, promoted, late]) => {
    const { fleet, sleep } = stage;
    giveUp(stage, [voter], [promoted]);
    const expectCopies = noteCopies(stage, [late]);
    fleet.powerOff(late);
    await loseTimelineFiles(stage, late);
    await promote(stage, [promoted]);
    fleet.switchOn(late, 0);
    await sleep(SETTLED_MS);
    expect(late.process?.timeline).toMatch(/unnamed$/);
    expect(late.process?.state).toBe("starting");
    expectCopies();
    fleet.loseDisk(late);
    await writeAt(stage, [late]);
  }));

test("a replica catches up after its disk was rolled back, and refuses a cloned disk", () =>
  withCluster(1, 2, async (stage) => {
    await rollBackReplicas(stage);
    await converge(stage, "older disks");
    await cloneOntoReplica(stage);
    await converge(stage, "a cloned disk");
  }));

test("a replica that is rolled back to when it was the only voter does not lead again", () =>
  withCluster(1, 1, async (stage, [former, voter]) => {
    const rollBack = snapshot(stage, [former]);
    await moveVoters(stage, [voter]);
    await converge(stage, "the move", [voter]);
    stage.fleet.powerOff(former);
    rollBack();
    await converge(stage, "an older disk", [voter]);
  }));

test("an initial member with --replica prevents the bootstrap", () =>
  withMachines(2, 0, async (stage, [first, second]) => {
    second.asReplica = true;
    for (const pod of [first, second]) stage.fleet.switchOn(pod, 0);
    await stage.sleep(SETTLED_MS);
    expect([first.hasLog, second.hasLog]).toEqual([false, false]);
    await until(stage, "m1 names the reason", () => first.process?.lastLogged.includes("has --replica") === true);
    second.asReplica = false;
    second.process?.stop();
    await converge(stage, "the corrected flag");
  }));

test("two replicas leave room for the one learner that --max-learners allows", () =>
  withCluster(1, 2, async (stage, [voter]) => {
    expect(voter.process?.config.maxLearners).toBe(1);
    scale(stage, 3);
    await until(stage, "there are three voters", () => {
      expect(membersAt(voter).filter(({ role }) => role !== "voter" && role !== "replica").length).toBeLessThan(2);
      return membersAt(voter).filter(({ role }) => role === "voter").length === 3;
    });
  }));
