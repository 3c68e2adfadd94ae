/** Copies the files of a running member in a seeded order, as tar or rsync does. The restore gives a state that the member had. */
import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { inspect } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import * as pb from "../../../../proto/generated/etcdserverpb.ts";
import { appraise } from "../../../../src/server/recovery/restore/appraise.ts";
import { effort } from "../../../support/effort.ts";
import { directoryForTest } from "../../../support/fixtures.ts";
import { createRandom, type Random } from "../../../support/random.ts";
import { commandOf, LivedMember, quickDisk } from "./lived-member.ts";
import { contentOf, expectAgreement, restore, revisionIn } from "./restored.ts";

interface Load {
  readonly valueBytes: number;
  readonly compacts: boolean;
  readonly cutsLog: boolean;
  /** A restart makes LevelDB replace its log with a file, and merge its files from time to time. */
  readonly restarts: boolean;
}

async function work(member: LivedMember, random: Random, load: Load, steps: number): Promise<void> {
  for (let step = 0; step < steps; step++) {
    const { machine, backend } = member.data;
    await member.write(commandOf(random, machine, load.valueBytes));
    const revision = machine.mvcc.currentRevision - random.below(30);
    if (load.compacts && random.chance(0.03) && revision > Math.max(1, machine.mvcc.compactRevision)) {
      await member.write({ compaction: pb.CompactionRequest.create({ revision }) });
      await backend.defragment({ minShare: 0.8 });
    }
    if (load.restarts && random.chance(0.03)) await member.restart();
    else if (random.chance(0.3)) await (load.cutsLog ? member.cutLog() : backend.flush());
  }
}

/** Lists each directory when it gets there, and lets the member work between two files. Returns the files that vanished meanwhile. */
async function copy(from: string, to: string, random: Random, meanwhile: () => Promise<void>): Promise<string[]> {
  const entries = readdirSync(from, { withFileTypes: true }).map((entry) => ({ entry, place: random.below(1e9) }));
  const vanished: string[] = [];
  for (const { entry } of entries.sort((a, b) => a.place - b.place)) {
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    await meanwhile();
    mkdirSync(dirname(target), { recursive: true });
    if (entry.isDirectory()) vanished.push(...(await copy(source, target, random, meanwhile)));
    // To close the lock file would release the lock of this process.
    else if (/^lock/i.test(entry.name)) continue;
    else if (existsSync(source)) copyFileSync(source, target);
    else vanished.push(entry.name);
  }
  return vanished;
}

const seeds = Array.from({ length: effort(4, 64) }, (_, seed) => seed);

test.each(seeds)("seed %i", async (seed) => {
  const random = createRandom(seed);
  const root = directoryForTest();
  const [live, source, target] = [join(root, "live"), join(root, "copy"), join(root, "new")];
  const load = {
    valueBytes: seed % 3 === 0 ? 600 : 2_500,
    compacts: seed % 2 === 1,
    cutsLog: seed % 8 < 7,
    restarts: seed % 4 >= 2,
  };
  const member = await LivedMember.found(live);
  onTestFinished(() => member.stop());
  await work(member, random, load, 120);
  for (let round = 0; round < effort(3, 6); round++) {
    for (const path of [source, target]) rmSync(path, { recursive: true, force: true });
    await member.data.backend.flush();
    const first = member.data.machine.mvcc.currentRevision;
    const pace = random.pick([2, 6, 40]);
    const vanished = await copy(live, source, random, () =>
      work(member, random, load, random.chance(0.2) ? random.below(pace) : 0),
    );

    const appraisal = await appraise({ dataDir: source, walDir: join(source, "member/wal") }, { disk: quickDisk });
    const { code, err: report } = await restore(source, target, "--yes", "--without-auth");
    const context = `round ${round} from revision ${first} without ${vanished}\n${report}${inspect({ ...appraisal, members: undefined })}`;
    // The rows of a segment or a table that has vanished may be in no other file of the copy.
    const hasAllRows = !vanished.some((name) => /\.(seg|ldb|log)$/.test(name));
    if (appraisal?.lacks.includes("all keys")) {
      expect([hasAllRows, report], context).toEqual([false, expect.stringContaining("no state can be read")]);
      continue;
    }
    expect(code, context).toBe(0);
    expectAgreement(appraisal, report, member, context);
    const { pairs, leases, revision: raised } = await contentOf(target);
    expect(raised, context).toBeGreaterThan(member.data.machine.mvcc.currentRevision);
    for (const { lease } of pairs.values()) if (lease !== 0n) expect(leases, context).toContain(lease);

    if (appraisal?.lacks.includes("the values of some keys")) {
      expect(hasAllRows, context).toBe(false);
      continue;
    }
    expect(pairs, context).toEqual(member.states.get(revisionIn(report)));
    // Without the table of that time, nothing shows that the last revision in the segments is whole.
    if (hasAllRows) expect(revisionIn(report), context).toBeGreaterThanOrEqual(first - Number(load.restarts));
  }
});
