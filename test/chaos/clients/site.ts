import { Random } from "../../simulator/random.ts";
import type { Knowledge } from "../../simulator/requests.ts";
import { appendHistory, type Entry } from "../history.ts";
import { Link } from "./link.ts";

/** What a process of clients gets as its argument. */
export interface Settings {
  readonly directory: string;
  readonly seed: number;
  readonly role: "watches" | "keys" | "sessions";
  /** The client URL of each member. */
  readonly endpoints: Readonly<Record<string, string>>;
  /** The clients create users and enable authentication. */
  readonly withUsers: boolean;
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
  readonly links: readonly Link[];
  isStopping = false;
  #entries: Entry[] = [];

  constructor(settings: Settings) {
    this.settings = settings;
    this.random = new Random(`${settings.seed}/${settings.role}`);
    this.links = Object.entries(settings.endpoints).map(([name, url]) => new Link(name, url));
  }

  record(entry: Entry): void {
    this.#entries.push(entry);
  }

  flush(): void {
    appendHistory(this.settings.directory, this.settings.role, this.#entries.splice(0));
  }
}
