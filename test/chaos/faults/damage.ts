/** Damage to the synced data of a member that is down. The member has to return by healing. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { CRC, parseFrame } from "../../../storage/wal/wal-record.ts";
import type { Random } from "../../simulator/random.ts";
import { effectOn, type Fault, type Faults } from "./fault.ts";

/** Returns the damaged content. It may change only bytes before `end`, of which at least one is not zero. */
type Harm = (content: Buffer, at: number, end: number, random: Random) => Buffer;

/** Damage behind the last settled mark of a log looks like a write that a crash tore (storage/wal/wal-tail.ts). */
function lastMarkIn(segment: Buffer): number {
  let mark = 0;
  for (let at = 0; ; ) {
    const frame = parseFrame(segment, at, segment.length);
    if (frame.kind !== "record") return mark;
    if (frame.type === CRC) mark = at;
    at = frame.end;
  }
}

function filesIn(folder: string, pattern: RegExp): string[] {
  const names = existsSync(folder) ? readdirSync(folder).sort() : [];
  return names.flatMap((name) =>
    pattern.test(name) && statSync(join(folder, name)).size > 0 ? join(folder, name) : [],
  );
}

/** Returns what was done, or undefined if there is no suitable file. */
function damageFile(dataDir: string, random: Random, harm: Harm, sparesNewestLog: boolean): string | undefined {
  const log = filesIn(join(dataDir, "member/wal"), /\.wal$/);
  const segments = filesIn(join(dataDir, "member/state"), /\.seg$/);
  const table = filesIn(join(dataDir, "member/state/table"), /\.(ldb|log)$|^MANIFEST/);
  const groups = random.shuffled([sparesNewestLog ? log.slice(0, -1) : log, segments, table]);
  for (const file of groups.flatMap((files) => random.shuffled(files))) {
    const content = readFileSync(file);
    const end = file === log.at(-1) ? lastMarkIn(content) : content.findLastIndex((byte) => byte !== 0) + 1;
    if (end <= 0) continue;
    const from = random.below(end);
    const at = from + content.subarray(from, end).findIndex((byte) => byte !== 0);
    if (at < from) continue;
    writeFileSync(file, harm(content, at, end, random));
    return `${relative(dataDir, file)} at byte ${at}`;
  }
  return undefined;
}

function damaging(damage: (dataDir: string, random: Random) => string | undefined): Fault {
  return {
    needs: ["healing"],
    isExclusive: true,
    async run({ cluster, victim, random, wait, insist }) {
      if (!cluster.members.every(({ program }) => program.canHeal)) return undefined;
      await victim.hold("SIGKILL");
      const detail = damage(victim.dataDir, random);
      // Only a damaged member gets the flag. On the others, it would hide damage that they cause themselves.
      if (detail !== undefined) victim.flags = [...new Set([...victim.flags, "--heal"])];
      await wait(random.logReal(20, 2_000));
      victim.release();
      if (detail === undefined) return undefined;
      await insist(`${victim.name} returns after damage to ${detail}`, () => cluster.operator.revisionAt(victim));
      return effectOn([victim], detail);
    },
  };
}

const cut: Harm = (content, at) => content.subarray(0, at);
const zero: Harm = (content, at, end, random) => content.fill(0, at, Math.min(end, at + random.between(1, 4_096)));
const flip: Harm = (content, at, _end, random) =>
  content.fill(content.readUInt8(at) ^ (1 << random.below(8)), at, at + 1);

export const damageFaults: Faults = {
  "file-cut": damaging((dataDir, random) => damageFile(dataDir, random, cut, true)),
  "file-zeroed": damaging((dataDir, random) => damageFile(dataDir, random, zero, false)),
  "file-flipped": damaging((dataDir, random) => damageFile(dataDir, random, flip, false)),
  "lost-directory": damaging((dataDir) => {
    if (!existsSync(dataDir)) return undefined;
    rmSync(dataDir, { recursive: true });
    return "the whole directory";
  }),
};
