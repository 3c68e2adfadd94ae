/** Carries out the mistakes of an operator who has not asked the doctor yet. */
import type { Clients } from "./clients.ts";
import type { Ledger } from "./ledger.ts";
import { Failure, type Machine, machineOf, type Site, until } from "./machines.ts";
import type { CommandMistake, Mistake } from "./mistakes.ts";
import type { Shell } from "./shell.ts";
import type { Backup } from "./strike.ts";
import { NOTICE_MS } from "./verdict.ts";

/** The operator interrupts a command that waits for longer. A survey takes up to 15 seconds, and signs of life 13 more. */
const COMMAND_MS = 45_000;

export interface Scene {
  readonly site: Site;
  readonly shell: Shell;
  readonly ledger: Ledger;
  readonly clients: Clients;
  readonly backup: Backup;
  /** The time between two starts, and after a mistake. */
  readonly thinkMs: number;
}

/** Returns whether the operator has chosen the data from which the cluster continues. */
export async function makeMistake(scene: Scene, mistake: Mistake): Promise<boolean> {
  const { site, shell, ledger, backup } = scene;
  site.note(`mistake: ${JSON.stringify(mistake)}`);
  switch (mistake.kind) {
    case "command":
      return await runCommand(scene, mistake);
    case "flag":
      if (mistake.stopsAll) await stopAll(scene);
      for (const machine of mistake.machines.map((name) => machineOf(site, name))) {
        await shell.stop(machine);
        shell.forced.add(machine);
        await startInTurn(scene, [machine.name]);
      }
      return true;
    case "settings": {
      const machine = machineOf(site, mistake.machine);
      await shell.stop(machine);
      shell.start(machine, machineOf(site, mistake.settingsOf).identity);
      await site.sleep(NOTICE_MS);
      await shell.stop(machine);
      await startInTurn(scene, [machine.name]);
      return false;
    }
    case "rollback":
      await stopAll(scene);
      for (const name of mistake.startOrder) {
        await machineOf(site, name).replaceFiles(backup.disks.get(name) ?? new Map());
        ledger.forget(name);
        ledger.has(name, backup.writes);
      }
      await startInTurn(scene, mistake.startOrder);
      return false;
  }
}

async function runCommand(scene: Scene, mistake: CommandMistake): Promise<boolean> {
  const { site, shell, ledger } = scene;
  const { command, source, startOrder, settingsOf, interruptsAfterMs: limitMs = COMMAND_MS } = mistake;
  const changes = settingsOf === undefined ? {} : machineOf(site, settingsOf).identity;
  const machines = mistake.machines.map((name) => machineOf(site, name));
  const flags = mistake.confirmsLoss ? ["--confirm-lost"] : [];
  const namedBefore = shell.losses.length;
  let hasSucceeded = false;
  if (startOrder) await stopAll(scene);
  for (const machine of mistake.emptiesDisks ? machines : []) {
    await machine.replaceFiles(new Map());
    ledger.forget(machine.name);
  }
  for (const machine of machines) {
    if (command !== "force-new-cluster") await shell.stop(machine);
    hasSucceeded = (await shell.run(machine, { command, source, flags, changes, limitMs })) || hasSucceeded;
    if (!startOrder) await startInTurn(scene, [machine.name]);
  }
  await startInTurn(scene, startOrder ?? []);
  // An interrupted command may have had its effect.
  return hasSucceeded || shell.losses.length > namedBefore;
}

async function stopAll({ site, shell }: Scene): Promise<void> {
  await Promise.all(site.machines.map((machine) => shell.stop(machine)));
}

async function startInTurn({ site, shell, thinkMs }: Scene, names: readonly string[]): Promise<void> {
  for (const name of names) {
    shell.start(machineOf(site, name));
    await site.sleep(thinkMs);
  }
}

/**
 * The cluster is whole again, and this member still has --force-new-cluster. It goes down first in a power cut, and boots first.
 * Throws Failure if it continues alone.
 */
export async function cutPower({ site, shell, clients }: Scene, first: Machine, voters: number): Promise<void> {
  site.note(`a power cut begins with ${first.name}, which has the flag`);
  const others = site.machines.filter((machine) => machine !== first);
  await first.kill();
  for (const machine of voters > 2 ? others.slice(0, 1) : [])
    await until(site, `${machine.name} accepts a write before the power cut`, () => clients.visit(machine));
  await Promise.all(others.map((machine) => machine.kill()));
  shell.start(first);
  for (const end = site.now() + NOTICE_MS; site.now() < end; await site.sleep(500)) {
    if ((await clients.visit(first)) && voters > 1)
      throw new Failure("forgotten flag", `${first.name} has continued alone again, because it still has the flag`);
  }
  for (const machine of others) shell.start(machine);
}
