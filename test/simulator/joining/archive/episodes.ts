/** The mistakes and faults that an archive must survive. witness.ts judges the restores. */
import { must } from "../../../../raft/assert.ts";
import { PATIENT } from "../../../../src/api/call-limits.ts";
import { ApiError } from "../../../../src/api/errors.ts";
import { NEWEST, readCatalogs } from "../../../../src/server/archive/catalog.ts";
import { readHeartbeat } from "../../../../src/server/archive/heartbeat.ts";
import { addRecord, endOfTimeline, readRegister } from "../../../../src/server/archive/lineage.ts";
import { Lie } from "../../archive-lies.ts";
import { timelineAt } from "../../sim-archive.ts";
import type { Episode } from "../episodes.ts";
import { type Pod, RECIPIENT } from "../fleet.ts";
import { converge, type Stage, until, writeAt } from "../stage.ts";
import { OF_THE_UPKEEP } from "./upkeep.ts";
import { LOGIN_TOKEN } from "./witness.ts";

const YEAR_MS = 365 * 86_400_000;
const RIVAL = "other ";
const NO_ARCHIVE = { archive: "", "archive-restore": false, "archive-recipient": "", "archive-identity-file": "" };

export const OF_THE_ARCHIVE: readonly Episode[] = [
  { name: "all disks lost", minMembers: 1, play: loseAll, sign: /loses its disk/ },
  { name: "second cluster on the archive", minMembers: 1, play: startSecond, sign: /has a rival/ },
  { name: "clone on the archive", minMembers: 1, play: startClone, sign: /has a rival/ },
  { name: "wrong clocks", minMembers: 1, play: setClocks, sign: /the clocks of .* jump/ },
  { name: "other archive settings", minMembers: 1, play: changeSettings, sign: /restarts m\d with \{"archive/ },
  { name: "lying store", minMembers: 1, play: lie, sign: /has lied [1-9]/ },
  ...OF_THE_UPKEEP,
];

const configOf = ({ fleet }: Stage) => fleet.configOf(must(fleet.pods[0], "a pod"));
const reportsRival = ({ fleet }: Stage): boolean =>
  fleet.serving.some(({ server }) => server?.measure().archive?.problems.has("rival"));

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof ApiError)) throw error;
}

export async function keepListening({ label, fleet, witness, sleep }: Stage): Promise<void> {
  for (; fleet.size > 0; await sleep(100)) witness.listen(label, fleet.serving);
}

export async function keepRestoring(stage: Stage): Promise<void> {
  for (;;) {
    await stage.sleep(stage.random.exponential(3_000));
    await stage.witness.drill(configOf(stage));
  }
}

async function awaitPromise(stage: Stage): Promise<void> {
  const { label, witness, world, fleet } = stage;
  const since = world.now;
  await writeAt(stage, fleet.wanted.slice(0, 1));
  await until(stage, `the ${label}cluster reports no lag`, () => (witness.promises.get(label)?.at ?? 0) > since);
}

/** After each episode, the archive must become restorable. The operator chooses a timeline only if a member asks for that. */
export async function settleArchive(stage: Stage, episode: string): Promise<void> {
  const { fleet, witness, archive, counts, world, sleep } = stage;
  const authenticate = { name: "root", password: "", simpleToken: LOGIN_TOKEN };
  void fleet.serving[0]?.server?.propose({ authenticate }, PATIENT).catch(ignoreRefusal);
  await awaitPromise(stage);
  await until(stage, `the archive can be restored after "${episode}"`, async () => {
    if (reportsRival(stage)) {
      if (!witness.mayNeedChoice) stage.fail("archive", `the only cluster reports a rival after "${episode}"`);
      const timeline = timelineAt(must(witness.promises.get(""), "an upload").path);
      const replaces = (await readCatalogs(archive.stored))
        .filter((each) => each.history !== timeline)
        .map(endOfTimeline);
      const record = { history: timeline, event: "chosen", writer: "command", replaces };
      await addRecord(archive.stored, await readRegister(archive.stored), record);
      world.note("operator", "chooses", timeline);
      witness.promises.delete(RIVAL);
      counts.add(`archive: choice after ${episode}`);
    }
    if ((await witness.restore(configOf(stage), NEWEST)) === undefined) return true;
    await sleep(5_000);
    return false;
  });
}

function beginLie({ archive, random, counts, setup, witness, world }: Stage, drawn?: Lie): void {
  witness.mayNeedChoice = true;
  archive.stored.lie = setup.lie || !drawn ? new Lie(random, counts, setup.lie) : drawn;
  world.note("world", "fault", `${archive.stored.lie}`);
}

async function loseAll(stage: Stage): Promise<void> {
  const { fleet, faults, archive, ledger, random, counts, sleep } = stage;
  await sleep(random.real(0, 3_000));
  const promise = must(stage.witness.promises.get(""), "an upload");
  const own = (await readCatalogs(archive.stored)).find(({ history }) => history === timelineAt(promise.path));
  const lies = random.chance(0.6);
  // A short list can hide an object that has no seal yet.
  ledger.keepArchived(lies ? promise.revision : must(own, "a history").last.revision);
  for (const pod of fleet.members) fleet.loseDisk(pod);
  faults.begin();
  if (lies)
    beginLie(stage, random.chance(0.3) ? new Lie(random, counts, "empty answer") : Lie.toReader(random, counts));
  else archive.faultShare = 0.1;
  await sleep(Math.max(faults.leftMs, 15_000));
  [archive.faultShare, archive.stored.lie] = [0, undefined];
}

async function lie(stage: Stage): Promise<void> {
  const { archive, faults, random, sleep } = stage;
  if (random.chance(0.5)) faults.begin();
  beginLie(stage);
  await sleep(random.real(5_000, 40_000));
  stage.world.note("store", "has lied", `${archive.stored.lie?.told} times`);
  archive.stored.lie = undefined;
}

/** Staging has the settings of production, with or without --archive-read-only. Or a cluster with its own data gets the URL. */
async function startSecond(stage: Stage): Promise<void> {
  const kind = stage.random.pick(["restored", "read-only", "foreign"] as const);
  const other = stage.another(RIVAL, { founders: 1, members: 1 });
  const pod = must(other.fleet.pods[0], "a pod");
  stage.world.note("operator", "starts a second cluster", kind);
  stage.ledger.isIdle = stage.random.chance(0.5);
  // Beside a cluster that shows life, only a read-only copy is restored. The operator then removes that flag.
  const showsLife = !stage.ledger.isIdle || (await readHeartbeat(stage.archive.stored)) !== undefined;
  pod.flags = kind === "foreign" ? NO_ARCHIVE : { "archive-read-only": kind === "read-only" || showsLife };
  other.fleet.switchOn(pod);
  await converge(other, "the start of a second cluster");
  if (kind === "foreign" || (kind === "restored" && showsLife)) await restartWith(other, pod, {});
  await (kind === "read-only" ? stage.sleep(5_000) : expectDispute(stage, other, [stage, other]));
  end(stage, other);
}

/** Copies of all disks start in a network of their own, at once or when they are out of date. Then they wait. */
async function startClone(stage: Stage): Promise<void> {
  const { fleet, ledger, random, sleep } = stage;
  ledger.isIdle = random.chance(0.5);
  await sleep(random.real(0, 6_000));
  const other = stage.another(RIVAL, {});
  for (const [at, pod] of other.fleet.wanted.entries()) pod.disk = must(fleet.pods[at], "a pod").copyDisk();
  await sleep(random.logReal(1, 10_000));
  for (const pod of other.fleet.wanted) other.fleet.switchOn(pod);
  const isHeld = () => other.fleet.wanted.every(({ process }) => process?.describe().isBehindArchive);
  await until(other, "the clone serves, or waits behind the archive", () => other.fleet.serving.length > 0 || isHeld());
  // Both have the same peer URLs. A cluster that restarts before it has a branch takes the writes of the other for its own lost ones.
  if (other.fleet.serving.length > 0) await expectDispute(stage, other, []);
  else stage.checked.add("outdated clones held back");
  end(stage, other);
}

/** Within a minute after the other cluster has written, both must say so, and nothing may restore without a choice. */
async function expectDispute(stage: Stage, other: Stage, mayCrash: readonly Stage[]): Promise<void> {
  stage.witness.mayNeedChoice = true;
  await disturb(stage, other, mayCrash);
  await awaitPromise(other);
  await until(stage, "both clusters report a rival, and a restore asks for a choice", async () => {
    if (!reportsRival(stage) || !reportsRival(other)) return false;
    return (await stage.witness.restore(configOf(stage), NEWEST))?.includes("do not continue each other") === true;
  });
  stage.checked.add("rivals reported");
  stage.world.note("cluster", "has a rival");
  await stage.sleep(stage.random.logReal(100, 20_000));
}

/** Sometimes two clusters meet amid crashes, and while the store fails or lies. */
async function disturb(stage: Stage, other: Stage, mayCrash: readonly Stage[]): Promise<void> {
  const { archive, faults, random, witness, world, sleep } = stage;
  if (random.chance(0.4)) return;
  for (const each of mayCrash) if (random.chance(0.5)) each.faults.begin();
  if (random.chance(0.5)) beginLie(stage);
  else archive.faultShare = random.pick([0.03, 0.15]);
  for (
    const end = world.now + Math.max(faults.leftMs, other.faults.leftMs, 10_000);
    world.now < end;
    await sleep(1_000)
  )
    await witness.restore(configOf(stage), NEWEST);
  [archive.faultShare, archive.stored.lie] = [0, undefined];
}

function end({ ledger }: Stage, { fleet }: Stage): void {
  for (const pod of fleet.wanted) fleet.powerOff(pod);
  fleet.size = 0;
  ledger.isIdle = false;
}

/** The clock of the leader, or every clock, is wrong by a year for a while. */
async function setClocks(stage: Stage): Promise<void> {
  const { fleet, faults, random, world, sleep } = stage;
  const pod = random.pick(fleet.wanted);
  const [pods, errorMs] = [random.chance(0.5) ? fleet.wanted : [pod], random.pick([YEAR_MS, -YEAR_MS])];
  if (random.chance(0.5)) await lead(stage, pod);
  world.note("world", "fault", `the clocks of ${pods.map(({ name }) => name)} jump by ${errorMs} ms`);
  for (const { clock } of pods) clock.wallOffsetMs += errorMs;
  await lead(stage, pod);
  if (random.chance(0.3)) faults.begin();
  stage.archive.faultShare = random.pick([0, 0, 0.05]);
  // After a whole retention, the archive is that of a clock that was always slow.
  await sleep(random.real(2_000, errorMs < 0 ? 900 * stage.setup.retentionSeconds : 30_000));
  stage.archive.faultShare = 0;
  for (const { clock } of pods) clock.wallOffsetMs -= errorMs;
}

/** One member has other settings, and leads for a while. */
async function changeSettings(stage: Stage): Promise<void> {
  const { fleet, random, sleep } = stage;
  const pod = random.pick(fleet.wanted);
  const recipient = { "archive-recipient": fleet.encrypts ? "" : RECIPIENT };
  const flags = random.pick([
    recipient,
    recipient,
    { "archive-retention": "10s" },
    { archive: "file:///other" },
    NO_ARCHIVE,
  ]);
  await restartWith(stage, pod, flags);
  await lead(stage, pod);
  await sleep(random.real(3_000, 20_000));
  await lead(stage, random.pick(fleet.wanted));
  await sleep(random.real(0, 8_000));
  // An archive stays encrypted, so all members need the recipient.
  const pods = flags === recipient && !fleet.encrypts ? fleet.wanted : [pod];
  fleet.encrypts ||= flags === recipient;
  for (const each of pods) await restartWith(stage, each, {});
}

async function restartWith(stage: Stage, pod: Pod, flags: Pod["flags"]): Promise<void> {
  stage.world.note("operator", "restarts", `${pod.name} with ${JSON.stringify(flags)}`);
  pod.flags = flags;
  pod.process?.stop();
  await converge(stage, "a change of settings");
}

/** Only the leader accepts the request. */
async function lead({ fleet, sleep }: Stage, pod: Pod): Promise<void> {
  const id = pod.process?.server?.memberId;
  for (const { server } of fleet.serving) if (id) void server?.moveLeader(id, PATIENT).catch(ignoreRefusal);
  await sleep(500);
}
