import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { Flushes } from "./checkers/store-rows.ts";
import type { Life } from "./member-life.ts";
import { currentProgram } from "./program.ts";
import type { Random } from "./random.ts";
import { type DiskState, NO_FAULTS } from "./sim-disk.ts";
import type { Clock } from "./sim-env.ts";
import type { Plan } from "./swarm.ts";
import type { Volume } from "./volumes/volume.ts";

/** One machine, which continues to exist when the process on it ends. */
export class Machine {
  readonly number: number;
  /** Its member is one of the first. Others are added, and join. */
  readonly isInitialMember: boolean;
  readonly clock: Clock;
  readonly diskState: DiskState;
  readonly random: Random;
  program = currentProgram;
  disk = new MemoryDisk();
  /** Without a volume, the disk has no size. */
  volume: Volume | undefined;
  /** What its state stores must contain when they are opened. */
  readonly stores: Flushes[] = [];
  /** The number of lives so far. */
  lives = 0;
  life: Life | undefined;
  /** Its member has had a log, because it was one of the first or has joined. */
  hasJoined = false;
  /** The synced data that a fault removed or changed. */
  damage: "none" | "log" | "state" | "lost" = "none";
  /** The damage may look like an incomplete write at the end of the log. */
  damagedTail = false;
  /** The number of copies of damaged data that its member had set aside when it last opened its data. */
  copies = 0;
  /** A healing has replaced its log since then. */
  hasNewLog = false;
  /** The data that is certainly on disk, according to the log. */
  durable = { lastIndex: 0, term: 0, vote: 0n };
  /** It stays down until the end of the run. */
  retired = false;
  /** It stays down until a scenario starts it. */
  isSwitchedOff = false;

  constructor(number: number, { members, drift, turnMs, syncMs, storeFlushMs }: Plan, random: Random) {
    this.number = number;
    this.isInitialMember = number <= members;
    this.random = random;
    this.clock = { turnMs, starvedMs: 0, rate: 1 + drift * random.real(-1, 1), wallOffsetMs: random.real(-500, 500) };
    this.diskState = { syncMs, storeFlushMs, ...NO_FAULTS, unknown: false };
  }
}
