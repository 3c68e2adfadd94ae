/** A site is lost after each change of a move from site A to site B. The operator follows docs/sites.md and the commands' advice. */
import { expect, test } from "vitest";
import { must } from "../../../../raft/assert.ts";
import { confChangesIn } from "../../../../raft/entry-list.ts";
import { playOnStage } from "../../../server/member/timeline/branch-scene.ts";
import { forceNewCluster, namesOf, orderVoters } from "../commands.ts";
import type { Pod } from "../fleet.ts";
import { converge, type Stage, writeAt } from "../stage.ts";
import { expectRetired } from "./checks.ts";
import { giveUp } from "./failovers.ts";

const SETUP = { flags: "sized", founders: 3, members: 3, replicas: 3, archives: false } as const;
const DELIVERED_MS = 200;
const ELECTED_MS = 6_000;

/** The members of site B that learn that the last change is committed, and get one more write. */
type Informed = "all" | "none" | "the last replica";

const serverOf = ({ name, process }: Pod) => must(process?.server, `${name} serves`);

/** Interrupts the move after this number of changes. */
async function beginMove(stage: Stage, changes: number, informed: Informed): Promise<void> {
  const { fleet, network, ledger, sleep } = stage;
  const uninformed = { all: [], none: fleet.standby, "the last replica": fleet.standby.slice(0, -1) }[informed];
  const ids = uninformed.map((pod) => serverOf(pod).memberId);
  const indexes = new Set<number>();
  network.loses = (message) => {
    if (message.type === "MsgApp") for (const { index } of confChangesIn(message.entries)) indexes.add(index);
    const last = [...indexes][changes - 1] ?? Infinity;
    return ids.includes(message.to) && "commit" in message && message.commit >= last;
  };
  await orderVoters(stage, fleet.standby, (_, interrupt) => indexes.size === changes && interrupt());
  expect(indexes.size).toBe(changes);
  for (const process of fleet.serving) void ledger.write(process);
  await sleep(DELIVERED_MS);
  network.loses = undefined;
}

/** Returns whether a new cluster was needed. */
async function recoverAt(stage: Stage, left: readonly Pod[]): Promise<boolean> {
  const { fleet, random } = stage;
  // The other site is only partitioned, and may keep its majority.
  const options = { isLossConfirmed: true };
  const force = () => forceNewCluster(stage, random.pick(left.filter(({ isOn }) => isOn)), options);
  let output = await force();
  if (output.includes("has a leader. To make replicas voters, run `quorate set-voters`")) return false;
  const namedBy = (advice: RegExp) => left.filter(({ name }) => advice.exec(output)?.[1]?.split(", ").includes(name));
  const stopped = namedBy(/: stop (.*), run this command again/);
  for (const pod of stopped) fleet.powerOff(pod);
  if (stopped.length > 0) output = await force();
  expect(output).toContain("The revision is now");
  const added = /add (\S+) to its --standby/.exec(output)?.[1];
  for (const pod of [...stopped, ...namedBy(/To let (.*) join, stop each/)]) {
    if (added) pod.flags = { standby: added };
    fleet.loseDisk(pod);
    fleet.switchOn(pod);
  }
  return true;
}

// The voters at A and B are 3+1, 2+1, 2+2, 1+2 and 1+3.
test.for<[site: "A" | "B", changes: number, informed: Informed, isForced: boolean]>([
  ["A", 1, "all", true],
  ["A", 2, "all", true],
  ["A", 3, "all", true],
  ["A", 4, "all", false],
  ["A", 5, "all", false],
  ["B", 1, "all", false],
  ["B", 2, "all", false],
  ["B", 3, "all", true],
  ["B", 4, "all", true],
  ["B", 5, "all", true],
  ["A", 1, "the last replica", true],
  ["A", 3, "none", true],
  ["A", 3, "the last replica", true],
  ["A", 4, "none", true],
  ["A", 4, "the last replica", true],
])("site %s is lost after change %i, known to %s", { timeout: 300_000 }, ([site, changes, informed, isForced]) =>
  playOnStage(SETUP, async (stage) => {
    const { fleet, faults, ledger, sleep } = stage;
    const [lost, left] = site === "A" ? [fleet.wanted, fleet.standby] : [fleet.standby, fleet.wanted];
    for (const pod of fleet.members) fleet.switchOn(pod, 0);
    await converge(stage, "the bootstrap");
    await beginMove(stage, changes, informed);
    const reconnect = isForced ? giveUp(stage, lost, left) : faults.separate(lost);
    await sleep(ELECTED_MS);
    expect(await recoverAt(stage, left)).toBe(isForced);
    await writeAt(stage, left);
    if (informed === "the last replica") expect(ledger.origin?.number).toBe(left.at(-1)?.number);
    expect(await orderVoters(stage, left)).toContain(`The voters are ${namesOf(left).join(", ")}.`);

    const { cluster } = serverOf(must(left[0], "a survivor")).state;
    const removed = lost.filter((pod) => cluster.isRemoved(serverOf(pod).memberId));
    expect(removed.length > 0).toBe(isForced);
    reconnect();
    await expectRetired(stage, removed);
    for (const pod of removed) {
      pod.asReplica = true;
      fleet.loseDisk(pod);
    }
    await converge(stage, "the return of the lost site", left);
    ledger.takeBack(lost);
    await writeAt(stage, lost);
  }),
);
