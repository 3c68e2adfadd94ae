/** An operator who knows only what the doctor prints. */
import { type Disaster, hasBadCertificate } from "./disaster.ts";
import { type Advice, Failure, lastWordsAt, type Machine, machineOf, type Site, type Step } from "./machines.ts";
import type { Shell } from "./shell.ts";

/** The doctor may ask the operator to wait for this long after a step. */
const PATIENCE_MS = 120_000;
/** A machine may have to be started, get a command that shows its data, get a new certificate, be healed, and be started again. */
const STEPS_FOR_A_MACHINE = 5;

export class Operator {
  readonly steps: string[] = [];
  readonly #site: Site;
  readonly #shell: Shell;
  readonly #thinkMs: number;
  /** The machines that cannot be started until they are replaced. */
  readonly #lost: Set<string>;
  readonly #withBadCertificate: Set<string>;
  /** The machines on which `quorate heal` has succeeded, and those on which it has failed. */
  readonly #healed = new Set<Machine>();
  readonly #unhealed = new Set<Machine>();

  constructor(site: Site, shell: Shell, { members, thinkMs }: Disaster) {
    this.#site = site;
    this.#shell = shell;
    this.#thinkMs = thinkMs;
    this.#lost = new Set(members.filter(({ condition }) => condition === "lost").map(({ name }) => name));
    this.#withBadCertificate = new Set(members.filter(hasBadCertificate).map(({ name }) => name));
  }

  /** Follows the doctor until it names nothing to do, and `isOver` agrees. Calls `check` before each step. Throws Failure. */
  async recover(check: () => void, isOver: () => Promise<boolean>): Promise<void> {
    const site = this.#site;
    for (let end = site.now() + PATIENCE_MS; ; ) {
      await site.sleep(this.#thinkMs);
      check();
      const taken = this.steps.length;
      const problems = await site.askDoctor();
      // The end of a process makes the diagnosis obsolete.
      if (!this.#tendMachines()) await this.#follow(problems);
      if (this.steps.length > STEPS_FOR_A_MACHINE * site.machines.length)
        throw this.#failure("steps", "the doctor's steps do not end", problems);
      if (this.steps.length > taken) end = site.now() + PATIENCE_MS;
      else if (await isOver()) return;
      else if (site.now() > end) throw this.#failure("liveness", "the doctor names no step that helps", problems);
    }
  }

  /** Does what an earlier step has said about the end of a process. Returns whether there was anything to do. */
  #tendMachines(): boolean {
    const healed = [...this.#healed];
    const exited = [...this.#shell.started].filter(({ isBusy }) => !isBusy);
    this.#healed.clear();
    for (const machine of healed) this.#shell.start(machine);
    for (const machine of exited) {
      this.#record(`${machine.name} has exited: run heal there`);
      this.#heal(machine);
    }
    return healed.length + exited.length > 0;
  }

  async #follow(problems: readonly Advice[]): Promise<void> {
    const { step, stepIfLost, command } = problems.find((problem) => problem.step ?? problem.command) ?? {};
    if (step !== undefined) return await this.#take(this.#choose(step, stepIfLost));
    if (command !== undefined) {
      this.#record(command.text);
      return await command.run();
    }
    const unlinked = problems.flatMap((problem) => problem.unlinked ?? []);
    for (const name of new Set(unlinked))
      if (this.#withBadCertificate.delete(name)) await this.#repairCertificate(name);
  }

  /** If a step needs a lost machine, the operator gets a new one with the same settings and an empty disk. */
  #choose(step: Step, stepIfLost: Step | undefined): Step {
    const cannotStart = (name: string): boolean =>
      this.#lost.has(name) || (name === stepIfLost?.run?.machine && this.#unhealed.has(this.#machine(name)));
    if (!step.start.every(cannotStart)) return step;
    const chosen = stepIfLost ?? step;
    for (const name of chosen.start) this.#lost.delete(name);
    return chosen;
  }

  async #take({ stop, run, start }: Step): Promise<void> {
    // A process needs a moment to open its port, and `quorate heal` opens none while it works.
    if (stop.length === 0 && !run && start.every((name) => this.#machine(name).isBusy)) return;
    const clauses = [
      ...(stop.length > 0 ? [`stop ${stop}`] : []),
      ...(run ? [`run ${run.command} on ${run.machine}`] : []),
      ...(start.length > 0 ? [`start ${start}`] : []),
    ];
    this.#record(clauses.join("; "));
    await Promise.all(stop.map((name) => this.#stop(this.#machine(name))));
    if (run?.command === "heal") this.#heal(this.#machine(run.machine));
    // The operator starts nothing after a command that has failed, and asks the doctor again.
    else if (run && !(await this.#shell.run(this.#machine(run.machine), run))) return;
    for (const name of start) if (!this.#lost.has(name)) this.#shell.start(this.#machine(name));
  }

  async #repairCertificate(name: string): Promise<void> {
    const machine = this.#machine(name);
    this.#record(`repair the certificate of ${name}`);
    await this.#stop(machine);
    machine.setCertificate("right");
    this.#shell.start(machine);
  }

  async #stop(machine: Machine): Promise<void> {
    await this.#shell.stop(machine);
    this.#healed.delete(machine);
  }

  /** The command may wait for a majority, so the operator leaves it running. */
  #heal(machine: Machine): void {
    this.#shell.started.delete(machine);
    void this.#shell
      .run(machine, { command: "heal" })
      .then((isHealed) => (isHealed ? this.#healed : this.#unhealed).add(machine));
  }

  #machine(name: string): Machine {
    return machineOf(this.#site, name);
  }

  #record(step: string): void {
    this.steps.push(step);
    this.#site.note(`step ${this.steps.length}: ${step}`);
  }

  #failure(checker: string, message: string, problems: readonly Advice[]): Failure {
    const titles = problems.map(({ title }) => `doctor: ${title}`);
    return new Failure(checker, [message, ...titles, lastWordsAt(this.#site)].join("\n"));
  }
}
