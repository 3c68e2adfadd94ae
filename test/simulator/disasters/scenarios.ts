/** Written disasters, for the simulator and for real processes. */
import type { Condition, Disaster, Victim } from "./disaster.ts";
import type { Mistake } from "./mistakes.ts";

/** A member whose name begins with r is a replica. */
export function disasterOf(
  members: Record<string, Condition | Partial<Victim>>,
  settings: Partial<Disaster> = {},
): Disaster {
  const usual = {
    logDamage: "emptied",
    storeDamage: "without table",
    copyOrder: ["log", "segments", "table"],
  } as const;
  const isForced = Object.values(members).includes("forced");
  return {
    ...{
      joins: true,
      archives: false,
      restoresArchive: false,
      protection: isForced ? "early" : "late",
      cutsLog: false,
    },
    ...{ isPowerCut: true, thinkMs: 1_000, clientPauseMs: 1_000, mistakes: [], partitioned: [], ...settings },
    members: Object.entries(members).map(([name, given]) => ({
      ...{ name, isReplica: name.startsWith("r"), condition: "sound" as Condition, ...usual },
      ...(typeof given === "string" ? { condition: given } : given),
    })),
  };
}

const ALL = ["m1", "m2", "m3"];
const STOPPED = { m1: "stopped", m2: "stopped", m3: "stopped" } as const;

export const FILE_ON_NEW_DISK = disasterOf(
  { m1: "stopped" },
  {
    joins: false,
    protection: "none",
    mistakes: [{ kind: "command", command: "restore", source: "file", machines: ["m1"], emptiesDisks: true }],
  },
);

export const FORGOTTEN_FLAG = disasterOf(
  { m1: "stopped", m2: "lost", m3: "lost" },
  { joins: false, protection: "none", mistakes: [{ kind: "flag", machines: ["m1"], stopsAll: true }] },
);

export const RESTORE_ON_EACH_MACHINE = disasterOf(STOPPED, {
  archives: true,
  protection: "none",
  thinkMs: 8_000,
  mistakes: [{ kind: "command", command: "restore", source: "archive", machines: ALL, startOrder: ["m3", "m1", "m2"] }],
});

export const ROLLBACK_BEHIND_ARCHIVE = disasterOf(STOPPED, {
  archives: true,
  protection: "none",
  mistakes: [{ kind: "rollback", startOrder: ALL }],
});

export const RESTORE_BESIDE_OLD_MAJORITY = disasterOf(STOPPED, {
  joins: false,
  protection: "none",
  thinkMs: 8_000,
  mistakes: [{ kind: "command", command: "restore", machines: ["m1"], startOrder: ALL }],
});

/** m1 was forced without its archive, which has later writes. Then the disks that also had them are emptied or rolled back. */
const afterForcedStart = (mistake: Mistake): Disaster =>
  disasterOf({ ...STOPPED, m1: "forced" }, { archives: true, protection: "none", thinkMs: 5_000, mistakes: [mistake] });

export const EMPTY_DISKS_AFTER_FORCED_START = afterForcedStart({
  ...{ kind: "command", command: "restore", source: "archive" },
  ...{ machines: ALL, startOrder: ALL, emptiesDisks: true },
});

export const ROLLBACK_AFTER_FORCED_START = afterForcedStart({ kind: "rollback", startOrder: ALL });
