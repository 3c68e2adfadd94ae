/** The operator's access to the machines. It says yes to every plan, and notes the losses that it has accepted. */
import type { Ledger } from "./ledger.ts";
import type { Command, Flags, Machine, Site } from "./machines.ts";

/** A loss that a command has named before it changed anything. */
export interface NamedLoss {
  readonly machine: string;
  readonly command: Command["command"];
  readonly text: string;
  readonly at: number;
}

export class Shell {
  readonly losses: NamedLoss[] = [];
  /** The machines whose settings have --force-new-cluster. */
  readonly forced = new Set<Machine>();
  /** The members that the operator has started, and not stopped since. */
  readonly started = new Set<Machine>();
  /** The machines on which a restore has succeeded. */
  readonly restored = new Set<Machine>();
  readonly #site: Site;
  readonly #ledger: Ledger;

  constructor(site: Site, ledger: Ledger) {
    this.#site = site;
    this.#ledger = ledger;
  }

  start(machine: Machine, changes?: Flags): void {
    if (machine.isBusy) return;
    this.#ledger.hasBegunAlone ||= this.forced.has(machine);
    machine.start(this.#settings(machine, changes));
    this.started.add(machine);
  }

  async stop(machine: Machine): Promise<void> {
    this.started.delete(machine);
    await machine.stop();
  }

  /** Returns whether the command has succeeded. */
  async run(machine: Machine, command: Command): Promise<boolean> {
    const site = this.#site;
    const changes = this.#settings(machine, command.changes);
    this.#ledger.hasWord ||= command.flags?.includes("--confirm-lost") === true;
    const hasSucceeded = await machine.run({ ...command, changes }, (losses) => {
      // The yes to this plan is a word for the silent voters, and a failover is one for all voters.
      this.#ledger.hasWord ||= command.command === "force-new-cluster";
      for (const text of losses) {
        site.note(`accepts on ${machine.name}: ${text}`);
        this.losses.push({ machine: machine.name, command: command.command, text, at: site.now() });
      }
    });
    if (hasSucceeded && command.command === "restore") this.restored.add(machine);
    if (hasSucceeded && command.command === "heal") this.#ledger.hasHealed(machine.name);
    else if (hasSucceeded) this.#ledger.hasRecovered(command.command === "restore" ? machine.name : undefined);
    return hasSucceeded;
  }

  #settings(machine: Machine, changes: Flags = {}): Flags {
    return this.forced.has(machine) ? { ...changes, "force-new-cluster": true } : changes;
  }
}
