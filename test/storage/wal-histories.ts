import type { Entry } from "../../raft/types.ts";
import { type MemoryDisk, SECTOR_BYTES } from "../../storage/disk/memory-disk.ts";
import type { LogPoint } from "../../storage/wal/wal.ts";
import { batch, entries, entry, framesIn, newLog, segmentPaths, state } from "./wal-fixtures.ts";

export type Choose = (n: number) => number;

export interface Stopped {
  readonly disk: MemoryDisk;
  readonly applied: LogPoint;
}

/** Returns the logs of three members after random terms, with replaced entries, snapshots, cuts and different ends. */
export async function randomLogs(choose: Choose): Promise<Stopped[]> {
  const bootstrapEntries = entries(1, 3, 1);
  const options = { segmentBytes: 4096 << choose(3) };
  const members = [];
  for (let i = 0; i < 3; i++) {
    const created = await newLog(batch(bootstrapEntries, state(1, 3)), options);
    members.push({ ...created, log: bootstrapEntries, hard: state(1, 3), applied: 0 });
  }
  let leader: Entry[] = [...bootstrapEntries];
  let [term, commit] = [2, 3];
  for (let round = 30 + choose(50); round > 0; round--) {
    if (choose(7) === 0) {
      term++;
      const candidate = members[choose(2)]?.log ?? [];
      leader = candidate[commit - 1] === leader[commit - 1] ? [...candidate] : leader.slice(0, commit);
    }
    for (let count = choose(2); count >= 0; count--) {
      const index = leader.length + 1;
      const bytes = choose(9) === 0 ? 0 : choose(choose(11) === 0 ? 2500 : 150);
      leader.push(entry(index, term, Buffer.alloc(bytes, `${index}@${term};`)));
    }
    for (const member of members) {
      if (choose(3) === 0) continue;
      const { wal, log, hard } = member;
      let same = leader.findIndex((each, i) => log[i] !== each);
      const snapshot = same < commit && choose(9) === 0 ? pointOf(leader, commit) : undefined;
      if (snapshot !== undefined) same = member.applied = commit;
      member.log = leader.slice(0, choose(3) === 0 ? same + 1 : undefined);
      member.hard = state(
        term,
        Math.min(commit, member.log.length),
        (hard.term === term && hard.vote) || BigInt(choose(3)),
      );
      const isSame = hard.term === term && hard.vote === member.hard.vote && hard.commit === member.hard.commit;
      await wal.append({
        ...batch(member.log.slice(same), isSame ? undefined : member.hard),
        ...(snapshot && { snapshot }),
      });
      if (choose(9) === 0) member.applied = member.hard.commit;
      if (choose(40) === 0) await wal.cut(member.applied, 2);
    }
    if (choose(2) > 0 && members.filter(({ log }) => log.at(-1) === leader.at(-1)).length > 1) commit = leader.length;
  }
  for (const { wal } of members) await wal.close();
  return members.map(({ disk, log, applied }) => ({ disk, applied: pointOf(log, applied) }));
}

function pointOf(log: readonly Entry[], index: number): LogPoint {
  return { index, term: log[index - 1]?.term ?? 0 };
}

export const DAMAGES = ["a flipped bit", "a zeroed sector", "an unreadable sector", "a sector of garbage"] as const;

/** Returns a copy of the disk with damage at random places of the records. */
export async function withDamage(
  intact: MemoryDisk,
  damages: readonly (typeof DAMAGES)[number][],
  choose: Choose,
): Promise<MemoryDisk> {
  const disk = intact.crash((n) => n);
  const paths = await segmentPaths(disk);
  for (const damage of damages) {
    for (let attempt = 0; attempt < 100; attempt++) {
      const path = paths[choose(paths.length - 1)] as string;
      const content = intact.peek(path);
      const frames = framesIn(content);
      const at = choose(content.length - 1);
      if (at >= (frames.at(-1)?.end ?? 0)) continue;
      const start = at - (at % SECTOR_BYTES);
      const end = Math.min(start + SECTOR_BYTES, content.length);
      // Zeros that no readable mark follows cannot be told from a torn write. Each damage can take the marks of a sector.
      const marks = frames.filter((frame) => frame.type === 4 && frame.start >= end);
      const sectors = new Set(marks.map((mark) => Math.floor(mark.start / SECTOR_BYTES))).size;
      if (damage === "a zeroed sector" && path === paths.at(-1) && sectors < 2 * damages.length - 1) continue;
      if (damage === "a flipped bit") disk.flip(path, at, choose(7));
      else if (damage === "an unreadable sector") disk.spoil(path, at);
      else if (damage === "a zeroed sector") disk.poke(path, (bytes) => bytes.fill(0, start, end));
      else
        disk.poke(path, (bytes) =>
          bytes.fill(
            Buffer.alloc(SECTOR_BYTES).map(() => choose(255)),
            start,
            end,
          ),
        );
      break;
    }
  }
  return disk;
}
