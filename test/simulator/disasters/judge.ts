/** One run of the judge: a disaster, the operator's mistakes, the doctor's steps, and the verdict. */
import { cutPower, makeMistake, type Scene } from "./careless.ts";
import { Clients } from "./clients.ts";
import { type Disaster, describeDisaster, hasBadCertificate } from "./disaster.ts";
import { Ledger } from "./ledger.ts";
import { Failure, hasArchivedAll, type Reading, type Site, until } from "./machines.ts";
import { Operator } from "./operator.ts";
import { Shell } from "./shell.ts";
import { strike } from "./strike.ts";
import { isWhole, judgeState, lacks, NOTICE_MS } from "./verdict.ts";

export interface Outcome {
  readonly steps: readonly string[];
  /** All acknowledged writes. */
  readonly writes: number;
  /** Of the writes before the disaster. */
  readonly lostWrites: number;
  /** Whether a source had one of the lost writes. A plan has then named that source. */
  readonly hasGivenUpWrites: boolean;
  readonly namedLosses: number;
}

/** Throws Failure. */
export async function judge(site: Site, disaster: Disaster): Promise<Outcome> {
  const ledger = new Ledger();
  const shell = new Shell(site, ledger);
  const clients = new Clients(site, ledger, disaster.clientPauseMs);
  const operator = new Operator(site, shell, disaster);
  try {
    site.note(describeDisaster(disaster));
    const backup = await strike(site, disaster, ledger);
    return await recover({ site, shell, ledger, clients, backup, thinkMs: disaster.thinkMs }, operator, disaster);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const story = [
      ...operator.steps.map((step) => `step: ${step}`),
      ...shell.losses.map(({ machine, text }) => `accepted on ${machine}: ${text}`),
    ];
    throw new Failure(error.checker, [error.message, ...story].join("\n"));
  } finally {
    await clients.stop();
  }
}

async function recover(scene: Scene, operator: Operator, disaster: Disaster): Promise<Outcome> {
  const { site, shell, ledger, clients } = scene;
  const { losses } = shell;
  let hasChosen = disaster.members.some(({ condition }) => condition === "forced");
  clients.start();
  const mend = disaster.partitioned.length > 0 ? site.partition?.(disaster.partitioned) : undefined;
  for (const mistake of disaster.mistakes) {
    await site.sleep(disaster.thinkMs);
    hasChosen = (await makeMistake(scene, mistake)) || hasChosen;
    clients.check();
  }
  if (mend !== undefined) {
    await site.sleep(NOTICE_MS);
    mend();
  }
  await expectMajorityToStay(scene, disaster);
  await expectSameRestoreToSuffice(scene, disaster);

  let whole = await followDoctor(scene, operator, disaster);
  const lostWrites = judgeState(disaster, { ledger, losses, hasChosen }, whole);
  const [forced] = shell.forced;
  if (forced !== undefined) {
    const voters = whole[0]?.members.filter((member) => !member.endsWith("(learner)")) ?? [];
    await cutPower(scene, forced, voters.length);
    whole = await followDoctor(scene, operator, disaster);
    judgeState(disaster, { ledger, losses, hasChosen }, whole);
  }
  await expectOneCluster(scene);

  const held = [...ledger.sources.values()].flatMap((writes) => [...writes]);
  return {
    steps: operator.steps,
    writes: ledger.original.length + clients.visits.length,
    lostWrites,
    hasGivenUpWrites: held.some((write) => whole.some((reading) => lacks(reading, write))),
    namedLosses: losses.length,
  };
}

/** Several voters with a leader stop only for a word. They must still serve when they have met every other machine. */
async function expectMajorityToStay({ site, ledger }: Scene, { mistakes }: Disaster): Promise<void> {
  if (ledger.hasWord || mistakes.length === 0) return;
  const readings = await Promise.all(site.machines.map((machine) => machine.read()));
  const hasSeveralVoters = (reading: Reading | undefined): boolean =>
    (reading?.members.filter((member) => !member.endsWith("(learner)")).length ?? 0) > 1;
  const serving = site.machines.filter((_, at) => hasSeveralVoters(readings[at]));
  if (serving.length > 0) await site.sleep(NOTICE_MS);
  for (const machine of serving)
    await until(
      site,
      `${machine.name} still serves, because no member was declared lost`,
      async () => !!(await machine.read()),
    );
}

/** The same restore on every machine of a stopped cluster needs no further command. */
async function expectSameRestoreToSuffice({ site, shell }: Scene, disaster: Disaster): Promise<void> {
  const [mistake, second] = disaster.mistakes;
  const isEverywhere = site.machines.every((machine) => shell.restored.has(machine));
  const isUsual = disaster.members.every(
    (member) => !member.isReplica && !hasBadCertificate(member) && member.condition !== "moved",
  );
  if (mistake?.kind !== "command" || !mistake.startOrder || mistake.confirmsLoss || second || !isEverywhere || !isUsual)
    return;
  await until(site, "the restored members are one cluster", async () =>
    isWhole(disaster, await Promise.all(site.machines.map((machine) => machine.read()))),
  );
}

/** Returns the readings of the whole cluster. The clients are then stopped. */
async function followDoctor({ site, clients }: Scene, operator: Operator, disaster: Disaster) {
  const readAll = () => Promise.all(site.machines.map((machine) => machine.read()));
  let whole: readonly Reading[] = [];
  clients.start();
  await operator.recover(
    () => clients.check(),
    async () => {
      clients.start();
      if (!isWhole(disaster, await readAll())) return false;
      await clients.stop();
      // Until then, the doctor reports that nothing can be restored.
      if (disaster.archives && !(await archivesSoon(site))) return false;
      const readings = await readAll();
      if (isWhole(disaster, readings)) whole = readings;
      return whole.length > 0;
    },
  );
  clients.check();
  return whole;
}

/** Waits for a few of the archive's intervals. */
async function archivesSoon(site: Site): Promise<boolean> {
  for (const end = site.now() + 5_000; site.now() < end; await site.sleep(200))
    if (await hasArchivedAll(site.machines)) return true;
  return false;
}

/** Two timelines can have the same cluster id and the same members. So each member must see a write at each other one. */
async function expectOneCluster({ site, clients }: Scene): Promise<void> {
  const before = clients.visits.length;
  for (const machine of site.machines)
    await until(site, `${machine.name} accepts a write after the recovery`, () => clients.visit(machine));
  const writes = clients.visits.slice(before).map(({ write }) => write);
  for (const machine of site.machines) {
    await until(site, `${machine.name} serves a read after the recovery`, async () => {
      const reading = await machine.read();
      const missing = writes.filter((write) => reading !== undefined && lacks(reading, write)).map(({ key }) => key);
      if (missing.length > 0) throw new Failure("split brain", `${machine.name} lacks the new writes ${missing}`);
      return reading !== undefined;
    });
  }
}
