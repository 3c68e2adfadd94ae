/** A second cluster with its own names and its own --join shares the token, and gets the address of a dead member. */
import { must } from "../../../raft/assert.ts";
import { textOf } from "../supervisor.ts";
import { changeAddress, leavesInitialMember, remove, TWIN_HOST } from "./episodes.ts";
import { Pod } from "./fleet.ts";
import { Process } from "./process.ts";
import type { Stage } from "./stage.ts";

export async function startSecondCluster(stage: Stage): Promise<void> {
  const { fleet, faults, hardware, network, random, world } = stage;
  const dead = random.pick(fleet.wanted.filter((pod) => leavesInitialMember(stage, [pod])));
  const id = must(dead.process?.server, "a whole cluster").memberId;
  const strangers = Array.from(
    { length: random.between(1, 3) },
    (_, i) => new Pod(TWIN_HOST + 1 + i, hardware, random.split(`stranger ${i}`)),
  );
  must(strangers[0], "a machine").url = dead.url;
  fleet.powerOff(dead);
  fleet.loseDisk(dead);
  fleet.strangers = strangers;
  dead.staleUrl = dead.url;
  changeAddress(stage, dead);
  // The second cluster is bootstrapped only if the calls of the first one do not reach it before.
  if (random.chance(0.5)) faults.hideAll(strangers);
  faults.begin();
  for (const pod of strangers) {
    const config = fleet.configOf({ ...pod, size: fleet.size }, strangers);
    pod.process = new Process(stage, pod, config, { onFatal: (error) => stage.fail("member", textOf(error)) });
    await expectApart(stage, random.logReal(10, 3_000));
  }
  if (random.chance(0.7)) await remove(stage, dead, id);
  await expectApart(stage, faults.leftMs + 5_000);

  // The machine is replaced, and its --join still has the former address. If a cluster of one runs there and no other initial member
  // answers, that looks exactly like the growth of that cluster. So the links stay intact then.
  if (strangers.length > 1) faults.begin();
  fleet.switchOn(dead);
  await expectApart(stage, faults.leftMs + 10_000);

  world.note("operator", "stops the second cluster");
  for (const { process } of strangers) process?.end("kill");
  fleet.strangers = [];
  dead.staleUrl = undefined;
  network.namesChanged();
}

/** For this time, no member list may have a name from the other cluster. */
async function expectApart({ fleet, world, checked, sleep, fail }: Stage, milliseconds: number): Promise<void> {
  const { all: pods, strangers } = fleet;
  for (const end = world.now + milliseconds; world.now < end; await sleep(250)) {
    for (const pod of [...pods, ...strangers]) {
      const others = pods.includes(pod) ? strangers : pods;
      const members = pod.process?.server?.state.cluster.members() ?? [];
      const absorbed = others.find(({ name }) => members.some((member) => member.name === name));
      if (absorbed) fail("second cluster", `the member list of ${pod.name} has ${absorbed.name} of the other cluster`);
      if (others === pods && members.length > 0) checked.add("member lists of a second cluster");
    }
  }
}
