import { Random } from "../../simulator/random.ts";
import type { Knowledge } from "../../simulator/requests.ts";
import { appendHistory, type Entry } from "../history.ts";
import { Link, type Target } from "./link.ts";

/** What a process of clients gets as its argument. */
export interface Settings {
  readonly directory: string;
  readonly seed: number;
  readonly role: "watches" | "keys" | "sessions";
  readonly targets: readonly Target[];
  readonly withUsers: boolean;
  readonly caFile: string | undefined;
}

/** Random puts attach keys to this lease. It outlasts the round. */
export const LONG_LEASE = 1_000n;
export const PASSWORD = "chaos";
/** How long a client tries to finish its work after the faults. */
export const PATIENCE_MS = 30_000;

/** What the clients of one process share. */
export class Site {
  readonly settings: Settings;
  readonly random: Random;
  readonly knowledge: Knowledge = { revision: 1, leases: [LONG_LEASE], values: [] };
  /** By user and member, because a member forgets its tokens when it restarts. */
  readonly tokens = new Map<string, Promise<string | undefined>>();
  links: readonly Link[] = [];
  isStopping = false;
  #entries: Entry[] = [];

  constructor(settings: Settings) {
    this.settings = settings;
    this.random = new Random(`${settings.seed}/${settings.role}`);
    this.setTargets(settings.targets);
  }

  setTargets(targets: readonly Target[]): void {
    this.links = targets.map(
      (target) =>
        this.links.find((link) => link.target.endpoint === target.endpoint && link.target.name === target.name) ??
        new Link(target, this.settings.caFile),
    );
  }

  record(entry: Entry): void {
    this.#entries.push(entry);
  }

  flush(): void {
    appendHistory(this.settings.directory, this.settings.role, this.#entries.splice(0));
  }
}
