/** Draws what a careless operator does before it asks the doctor. careless.ts carries that out. */
import type { Random } from "../random.ts";
import type { Command } from "./machines.ts";

export interface CommandMistake extends Pick<Command, "command" | "source"> {
  readonly kind: "command";
  /** In the order of the runs. The command runs twice on a machine that is listed twice. */
  readonly machines: readonly string[];
  /** The operator stops all members first, and starts them in this order at the end. Otherwise it restarts each after its command. */
  readonly startOrder?: readonly string[] | undefined;
  /** The operator deletes the data directories first, as for etcd. */
  readonly emptiesDisks?: boolean;
  /** `restore` gets --confirm-lost. */
  readonly confirmsLoss?: boolean;
  readonly interruptsAfterMs?: number | undefined;
  /** The command gets the name and the URLs of this member. */
  readonly settingsOf?: string | undefined;
}

export type Mistake =
  | CommandMistake
  /** These members restart with --force-new-cluster, and the flag stays in their settings. */
  | { readonly kind: "flag"; readonly machines: readonly string[]; readonly stopsAll: boolean }
  /** The member runs for a while with the name and the URLs of another one. */
  | { readonly kind: "settings"; readonly machine: string; readonly settingsOf: string }
  /** All disks return to copies that were made together. */
  | { readonly kind: "rollback"; readonly startOrder: readonly string[] };

const COMMANDS = [
  [3, { command: "restore" }],
  [3, { command: "restore", source: "file" }],
  [2, { command: "restore", source: "archive" }],
  [2, { command: "heal" }],
  [2, { command: "force-new-cluster" }],
] as const;

const MANNERS = [
  "on any machine",
  "on all machines",
  "on emptied disks",
  "twice",
  "interrupted",
  "with another member's settings",
] as const;

/** The names under which a campaign counts the mistakes. */
export const MISTAKE_NAMES = [
  ...MANNERS.map((manner) => `a command ${manner}`),
  ...["restore of the file", "restore of the archive", "flag", "settings", "rollback", "a word"],
];

/** `names` are the machines that still exist. */
export function drawMistakes(random: Random, names: readonly string[], hasArchive: boolean): Mistake[] {
  const count = names.length === 0 ? 0 : random.pick([0, 1, 1, 1, 2]);
  return Array.from({ length: count }, () => drawMistake(random, names, hasArchive));
}

function drawMistake(random: Random, names: readonly string[], hasArchive: boolean): Mistake {
  const machines = random.shuffled(names);
  const [machine = "", other] = machines;
  const kind = random.pick(["command", "command", "command", "command", "flag", "settings", "rollback"] as const);
  if (kind === "rollback") return { kind, startOrder: machines };
  if (kind === "flag")
    return { kind, machines: random.chance(0.3) ? machines : [machine], stopsAll: random.chance(0.6) };
  if (kind === "settings" && other !== undefined) return { kind, machine, settingsOf: other };

  const usable = COMMANDS.filter(([, each]) => hasArchive || !("source" in each) || each.source !== "archive");
  const command = random.weighted<Pick<Command, "command" | "source">>(usable);
  const startOrder = random.shuffled(names);
  const stopsAll = command.command !== "force-new-cluster" && random.chance(0.6);
  const confirmsLoss = command.command === "restore" && random.chance(0.4);
  const usual = {
    kind: "command",
    ...command,
    machines: [machine],
    ...(stopsAll && { startOrder }),
    confirmsLoss,
  } as const;
  switch (random.pick(MANNERS)) {
    case "on any machine":
      return usual;
    case "on all machines":
      return { ...usual, machines };
    case "on emptied disks":
      return command.source ? { ...usual, machines, startOrder, emptiesDisks: true } : { ...usual, machines };
    case "twice":
      return { ...usual, machines: [machine, machine] };
    case "interrupted":
      return { ...usual, interruptsAfterMs: Math.round(random.logReal(5, 3_000)) };
    case "with another member's settings":
      return { ...usual, settingsOf: other };
  }
}

export function namesOf(mistake: Mistake): string[] {
  if (mistake.kind !== "command") return [mistake.kind];
  const source = mistake.source ? [`restore of the ${mistake.source}`] : [];
  return [`a command ${mannerOf(mistake)}`, ...source, ...(mistake.confirmsLoss ? ["a word"] : [])];
}

function mannerOf(mistake: CommandMistake): (typeof MANNERS)[number] {
  const [first, second] = mistake.machines;
  if (mistake.emptiesDisks) return "on emptied disks";
  if (mistake.interruptsAfterMs !== undefined) return "interrupted";
  if (mistake.settingsOf !== undefined) return "with another member's settings";
  if (second === undefined) return "on any machine";
  return first === second ? "twice" : "on all machines";
}
