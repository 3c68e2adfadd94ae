/**
 * After the last fault, the archive must catch up, be verified, and shrink to its retention without an operator. This file has that
 * check, and the episodes that are aimed at it.
 */
import { must } from "../../../../raft/assert.ts";
import { timelineAt } from "../../sim-archive.ts";
import type { Episode } from "../episodes.ts";
import { converge, type Stage, writeAt } from "../stage.ts";

/** A day is short, but still much longer than a restart. */
const DAY_MS = 30_000;
/** Heartbeats would take most of the time of the simulation. */
const FEW_HEARTBEATS = { "heartbeat-interval": "600", "election-timeout": "3000" };
const RETENTION_DAYS = 7;
/** The cluster does not count the time in which it is down, and prunes at least once a day. */
const LATE_DAYS = 4;
/** The longest pause after a failed upload of a base, and some rounds. */
const RETRY_MS = 90_000;
const MAX_OUTAGE_WRITES = 400;

export const OF_THE_UPKEEP: readonly Episode[] = [
  { name: "full store", minMembers: 1, play: fillStore, sign: /could not archive.*the store is full/ },
  { name: "long outage of the store", minMembers: 1, play: loseStore, sign: /the archive has a gap/ },
  { name: "months with daily restarts", minMembers: 1, play: restartDaily, sign: /pruned the archive/ },
];

/** The names in a folder of the timeline that the cluster writes to. */
function namesIn({ archive, witness }: Stage, folder: "base" | "log" | "seals"): string[] {
  const prefix = `${timelineAt(must(witness.promises.get(""), "an upload").path)}/${folder}/`;
  const paths = [...archive.stored.objects.keys()].filter((path) => path.startsWith(prefix));
  return paths.map((path) => path.slice(prefix.length)).sort();
}

const sealedBases = (stage: Stage): string[] =>
  namesIn(stage, "base").filter((base) => namesIn(stage, "seals").some((seal) => seal.startsWith(base)));

/** A base is due after half a retention, expires after a whole one, and is found within another half. */
async function expectSoon(stage: Stage, defect: () => string | undefined): Promise<void> {
  const { world, setup, faults, fail, sleep } = stage;
  const deadline = world.now + faults.leftMs + 2_000 * setup.retentionSeconds + RETRY_MS;
  for (let found = defect(); found !== undefined; found = defect()) {
    if (world.now > deadline) fail("archive", found);
    await sleep(500);
  }
}

/** The clients pause. One base then has all points in time of the retention, so nothing else may stay. */
export async function expectUpkeep(stage: Stage): Promise<void> {
  const { fleet, ledger, world, checked } = stage;
  const since = world.now;
  ledger.isIdle = true;
  await expectSoon(stage, () => {
    for (const { name, process } of fleet.wanted) {
      const status = process?.server?.measure().archive;
      if (status?.lagMs !== 0) return `the archive does not catch up with ${name}`;
      const problem =
        status.problems.get("access") ?? status.problems.get("verification") ?? status.problems.get("retention");
      if (problem !== undefined) return `${name} still reports: ${problem}`;
      if ((status.verified?.agoMs ?? Infinity) > world.now - since) return `${name} knows of no new verification`;
    }
    const objects = [...namesIn(stage, "base"), ...namesIn(stage, "log")];
    return objects.length === 1 ? undefined : `the archive does not shrink to one base: it has ${objects.join(" ")}`;
  });
  ledger.isIdle = false;
  checked.add("archives that have shrunk to their retention");
}

function restartAll({ fleet, random }: Stage): void {
  const how = random.pick(["stop", "kill", "power loss"] as const);
  for (const { process } of fleet.wanted) {
    if (how === "stop") process?.stop();
    else process?.end(how);
  }
}

/** Other users of the store take all space, also that which pruning frees. The members must prune all the same. */
async function fillStore(stage: Stage): Promise<void> {
  const { archive, faults, random, sleep } = stage;
  // An earlier episode may have left damaged bases.
  const earlier = namesIn(stage, "base");
  const newBase = () => sealedBases(stage).find((base) => !earlier.includes(base));
  await expectSoon(stage, () => (newBase() ? undefined : "the leader uploads no base"));
  const kept = must(newBase(), "a base");
  // The last write that fits may be an object without its seal.
  archive.putsLeft = random.below(6);
  await sleep(random.real(0, 10_000));
  if (random.chance(0.5)) restartAll(stage);
  if (random.chance(0.3)) faults.begin();
  await expectSoon(stage, () => {
    const expired = namesIn(stage, "base").find((base) => base < kept);
    return expired && `the full store keeps the expired base ${expired}`;
  });
  archive.putsLeft = Infinity;
  await expectUpkeep(stage);
}

/** All members restart while the store is away. With small log files, their logs are cut before it returns. */
async function loseStore(stage: Stage): Promise<void> {
  const { archive, fleet, hardware, random, sleep } = stage;
  const { keepSegments, segmentBytes, windowEntries, flushMs } = hardware;
  archive.callsLeft = random.below(10);
  await sleep(random.real(0, 10_000));
  archive.callsLeft = 0;
  Object.assign(hardware, { keepSegments: 1, segmentBytes: 4_096, windowEntries: 5, flushMs: 100 });
  restartAll(stage);
  await converge(stage, "a restart without the store");
  for (let left = random.pick([10, MAX_OUTAGE_WRITES, MAX_OUTAGE_WRITES]); left > 0; left--) {
    await writeAt(stage, [random.pick(fleet.wanted)]);
  }
  await sleep(random.logReal(5_000, 100_000));
  Object.assign(hardware, { keepSegments, segmentBytes, windowEntries, flushMs });
  if (random.chance(0.5)) restartAll(stage);
  await converge(stage, "a long outage");
  archive.callsLeft = Infinity;
  await expectUpkeep(stage);
}

/** A quiet cluster writes only when it starts, so its seals say nothing about the rest of the day. */
async function restartDaily(stage: Stage): Promise<void> {
  const { fleet, ledger, random, world, fail, sleep } = stage;
  const writesPerDay = random.pick([0, 0, 6]);
  const days = Math.round(random.logReal(30, 60));
  const uploadDays = new Map<string, number>();
  world.note("operator", "restarts daily", `for ${days} days with ${writesPerDay} writes each`);
  ledger.isIdle = true;
  for (const pod of fleet.wanted)
    pod.flags = { ...FEW_HEARTBEATS, "archive-retention": `${RETENTION_DAYS * DAY_MS}ms` };
  for (let day = 0; day < days; day++) {
    // Without a time service, the clocks would drift apart by more than a retention of the other episodes.
    for (const { clock } of fleet.all) clock.wallOffsetMs = (1 - clock.rate) * world.now;
    restartAll(stage);
    await converge(stage, "a daily restart");
    for (let write = 0; write <= writesPerDay; write++) {
      if (write > 0) await writeAt(stage, [random.pick(fleet.wanted)]);
      await sleep(DAY_MS / (writesPerDay + 1));
    }
    const bases = sealedBases(stage);
    for (const base of bases) uploadDays.set(base, uploadDays.get(base) ?? day);
    const expired = bases.filter((base) => day - must(uploadDays.get(base), "a day") > RETENTION_DAYS + LATE_DAYS);
    const isSettled = day > 2 * RETENTION_DAYS + LATE_DAYS;
    if (isSettled && expired.length > 1) fail("archive", `on day ${day}, the expired bases ${expired} are still there`);
  }
  for (const pod of fleet.wanted) pod.flags = {};
  restartAll(stage);
  ledger.isIdle = false;
}
