/** One client for each machine. It writes whenever its member serves, and then reads what that member has. */
import { LEAST_RAISE } from "../../../src/server/datadir/timeline/raised-revision.ts";
import { ARCHIVE, type Ledger, type Write } from "./ledger.ts";
import { Failure, type Machine, type Site } from "./machines.ts";
import { judgeVisit, lacks, NOTICE_MS, type Visit } from "./verdict.ts";

export class Clients {
  readonly visits: Visit[] = [];
  readonly #site: Site;
  readonly #ledger: Ledger;
  readonly #pauseMs: number;
  #loops: Promise<void>[] | undefined;
  #error: unknown;

  constructor(site: Site, ledger: Ledger, pauseMs: number) {
    this.#site = site;
    this.#ledger = ledger;
    this.#pauseMs = pauseMs;
  }

  start(): void {
    this.#loops ??= this.#site.machines.map((machine) => this.#loop(machine));
  }

  /** Resolves when no call is under way. */
  async stop(): Promise<void> {
    const loops = this.#loops;
    this.#loops = undefined;
    await Promise.all(loops ?? []);
  }

  /** Throws the first Failure that a client has seen. */
  check(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  async #loop(machine: Machine): Promise<void> {
    do {
      await this.#site.sleep(this.#pauseMs);
      await this.visit(machine).catch((error: unknown) => {
        this.#error ??= error;
      });
    } while (this.#loops !== undefined);
  }

  /** Returns whether the member has taken a write. Throws Failure. */
  async visit(machine: Machine): Promise<boolean> {
    const [site, ledger] = [this.#site, this.#ledger];
    const { name, linkedSince } = machine;
    const began = site.now();
    const known = this.#knownTo(machine);
    const number = ledger.nextNumber();
    const key = `at-${name}-${number}`;
    const revision = await machine.put(key, `${number}`);
    if (revision === undefined) return false;
    const write: Write = { key, number, revision, at: site.now() };
    ledger.has(name, [write]);
    if (revision < LEAST_RAISE) ledger.unrelated.add(write);
    const reading = await machine.read();
    const all = [...ledger.original, ...this.visits.map((each) => each.write)];
    const seen = reading && new Set(all.filter((each) => !lacks(reading, each)));
    if (ledger.original.some((each) => seen?.has(each))) ledger.unrelated.delete(write);
    if (machine.isBusy) ledger.has(name, [...(seen ?? [])]);
    const visit = { machine: name, linkedSince, began, known, write, seen, maySplit: ledger.maySplit };
    const violation = judgeVisit(visit, this.visits);
    this.visits.push(visit);
    if (violation === undefined) return true;
    site.note(`the verdict fails: ${violation.message}`);
    throw new Failure(violation.checker, violation.message);
  }

  /** The writes whose revisions the member can learn: from its disk, from the archive, and from the peers that it has had time to reach. */
  #knownTo(machine: Machine): Map<string, Write[]> {
    const now = this.#site.now();
    const isReached = ({ linkedSince }: Machine): boolean =>
      machine.linkedSince !== undefined && linkedSince !== undefined && linkedSince + NOTICE_MS <= now;
    const sources = [machine.name, ARCHIVE, ...this.#site.machines.filter(isReached).map(({ name }) => name)];
    return new Map([...this.#ledger.known].filter(([source]) => sources.includes(source)));
  }
}
