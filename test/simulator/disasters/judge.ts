/** One run of the judge: a disaster, the operator, and the verdict. */
import { type Disaster, describeDisaster } from "./disaster.ts";
import { Failure, hasArchivedAll, type Reading, type Site, until } from "./machines.ts";
import { Operator } from "./operator.ts";
import { strike } from "./strike.ts";
import { isWhole, judgeState, lacks } from "./verdict.ts";

export interface Outcome {
  readonly steps: readonly string[];
  /** The acknowledged writes before the disaster, and how many of them are lost. */
  readonly writes: number;
  readonly lostWrites: number;
  /** Whether a source had one of the lost writes. A plan has then named that source. */
  readonly hasGivenUpWrites: boolean;
  readonly namedLosses: number;
}

/** Throws Failure. */
export async function judge(site: Site, disaster: Disaster): Promise<Outcome> {
  const operator = new Operator(site, disaster);
  const { steps, losses } = operator;
  try {
    site.note(describeDisaster(disaster));
    const facts = await strike(site, disaster);
    let whole: readonly Reading[] = [];
    await operator.recover(async () => {
      // Until then, the doctor reports that nothing can be restored.
      if (disaster.archives && !(await hasArchivedAll(site.machines))) return false;
      const readings = await Promise.all(site.machines.map((machine) => machine.read()));
      if (isWhole(disaster, readings)) whole = readings;
      return whole.length > 0;
    });
    const lostWrites = judgeState(disaster, facts, losses, whole);
    await expectOneCluster(site);
    const held = [...facts.sources.values()].flat();
    const hasGivenUpWrites = facts.writes.some(
      (write) => held.includes(write) && whole.some((each) => lacks(each, write)),
    );
    return { steps, writes: facts.writes.length, lostWrites, hasGivenUpWrites, namedLosses: losses.length };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const story = [...steps.map((step) => `step: ${step}`), ...losses.map(({ text }) => `accepted: ${text}`)];
    throw new Failure(error.checker, [error.message, ...story].join("\n"));
  }
}

/** Two timelines can have the same cluster id and the same members. So each member must see a write at each other one. */
async function expectOneCluster(site: Site): Promise<void> {
  const keys = site.machines.map(({ name }) => `after-at-${name}`);
  for (const machine of site.machines) {
    const isWritten = async () => (await machine.put(`after-at-${machine.name}`, "")) !== undefined;
    await until(site, `${machine.name} accepts a write after the recovery`, isWritten);
  }
  for (const machine of site.machines) {
    await until(site, `${machine.name} serves a read after the recovery`, async () => {
      const reading = await machine.read();
      const missing = keys.filter((key) => reading?.values.has(key) === false);
      if (missing.length > 0) throw new Failure("split brain", `${machine.name} lacks the new writes ${missing}`);
      return reading !== undefined;
    });
  }
}
