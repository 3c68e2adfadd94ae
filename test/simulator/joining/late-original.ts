/** A clone starts at a new address while its original is down. The original returns when the clone has taken its place. */
import { changeAddress, expectRefusal, TWIN_HOST } from "./episodes.ts";
import { Pod } from "./fleet.ts";
import { converge, type Stage, writeAt } from "./stage.ts";

export async function cloneWhileDown(stage: Stage): Promise<void> {
  const { fleet, faults, hardware, network, random, world, checked } = stage;
  // The pod continues as the clone, and another machine plays the original.
  const pod = random.pick(fleet.members);
  const original = new Pod(TWIN_HOST, hardware, random.split("original"));
  const config = fleet.configOf(pod);
  const olderCopy = fleet.size >= 3 && random.chance(0.5) ? pod.copyDisk() : undefined;
  await writeAt(stage, [pod]);
  fleet.powerOff(pod);
  original.url = pod.url;
  original.disk = pod.copyDisk();
  fleet.strangers = [original];
  if (olderCopy !== undefined) {
    // A majority must have every write that the copy lacks.
    await writeAt(
      stage,
      fleet.wanted.filter(({ isOn }) => isOn),
    );
    pod.disk = olderCopy;
  }
  changeAddress(stage, pod);
  faults.begin();
  fleet.switchOn(pod);
  await converge(stage, "the start of a clone");

  world.note(original.name, "returns", `as the original of ${pod.name}`);
  const isPartitioned = random.chance(0.5);
  if (isPartitioned) faults.hide(original);
  await expectRefusal(stage, original, config, `the member ${pod.name} already runs`);
  checked.add(isPartitioned ? "originals refused after a partition" : "originals refused at their start");
  fleet.strangers = [];
  network.namesChanged();
}
