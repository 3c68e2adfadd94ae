import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { Flushes } from "./checkers/store-rows.ts";
import type { Life } from "./member-life.ts";
import type { Program } from "./program.ts";
import type { Random } from "./random.ts";
import type { DiskState } from "./sim-disk.ts";
import type { Clock } from "./sim-env.ts";

/** One machine, which continues to exist when the process on it ends. */
export interface Machine {
  readonly number: number;
  /** Its member is one of the first. Others are added, and join. */
  readonly isFounder: boolean;
  readonly clock: Clock;
  readonly diskState: DiskState;
  readonly random: Random;
  program: Program;
  disk: MemoryDisk;
  /** What its state stores must contain when they are opened. */
  readonly stores: Flushes[];
  /** The number of lives so far. */
  lives: number;
  life: Life | undefined;
  /** Its member has had a log, because it was one of the first or has joined. */
  hasJoined: boolean;
  /** The synced data that a fault removed or changed. Such machines are a minority. */
  damage: "none" | "log" | "state" | "lost";
  /** The damage may look like an incomplete write at the end of the log. */
  damagedTail: boolean;
  /** The number of copies of damaged data that its member had set aside when it last opened its data. */
  copies: number;
  /** The data that is certainly on disk, according to the log. */
  durable: { readonly lastIndex: number; readonly term: number; readonly vote: bigint };
  /** It stays down until the end of the run. */
  retired: boolean;
}

/** The number of directories into which a healing has moved data. */
export function copiesOn({ disk }: Machine): number {
  return new Set(disk.paths().flatMap((path) => /^\/data\/damaged-\d+\//.exec(path) ?? [])).size;
}

export function createMachine(
  number: number,
  isFounder: boolean,
  clock: Clock,
  diskState: DiskState,
  random: Random,
  program: Program,
): Machine {
  return {
    number,
    isFounder,
    clock,
    diskState,
    random,
    program,
    disk: new MemoryDisk(),
    stores: [],
    lives: 0,
    life: undefined,
    hasJoined: false,
    damage: "none",
    damagedTail: false,
    copies: 0,
    durable: { lastIndex: 0, term: 0, vote: 0n },
    retired: false,
  };
}
