/**
 * What the clients record in the directory of a round: one file `history-N.jsonl` for each process. Requests and responses
 * have the types of the simulator, so that both use one model. All times are those of `now` in events.ts.
 */
import { appendFileSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Outcome, Request, WatchMessage } from "../simulator/history.ts";

/** The keys of each kind of client. Those of the simulator's requests are `k0`, `k1` and so on. */
export const KEYS = {
  /** A random transaction that writes also puts a unique value here, by which the checkers recognize it. */
  mark: "mark",
  registers: "register/",
  volleys: "volley/",
  leases: "lease/",
  /** The members write these for the lock service. */
  locks: "lock/",
  /** What a lock protects. The value begins with the token of the writer. */
  fenced: "fenced/",
  /** The guest may always use these keys, never those, and each gate for a while. */
  guest: "guest/",
  secret: "secret/",
  gates: "gate/",
  /** The nemesis may write these without a record. */
  nemesis: "nemesis/",
} as const;

/** The client whose watch of all keys tells the checkers what each revision has changed. */
export const JOURNAL = "journal";
/** The client that sends each renewal of its lease to all members. */
export const STEADY = "steady";
/** The names of the clients that send volleys begin with this. */
export const VOLLEY = "volley";

export type User = "root" | "app" | "guest" | "nobody";

interface Timed {
  readonly client: string;
  readonly member: string;
  /** Before the request was sent. */
  readonly from: number;
  /** After the client got the response or gave up. */
  readonly until: number;
}

/** One request that the simulator's model knows. It was sent at most once. */
export interface Call extends Timed {
  readonly kind: "call";
  readonly user: User;
  readonly request: Request;
  readonly outcome: Outcome;
}

/** One request of another service. `subject` is the key or the user that it concerns. */
export interface OtherCall extends Timed {
  readonly kind: "login" | "lock" | "grantPermission" | "revokePermission" | "setUp";
  readonly subject: string;
  readonly outcome: { readonly kind: "ok" } | Exclude<Outcome, { kind: "ok" }>;
}

/** A message of a watch stream. The streams of each client are numbered. */
export interface Watched extends Timed {
  readonly kind: "watch";
  readonly stream: number;
  readonly message: WatchMessage;
}

/** A time in which a client could rely on its lock: until it gave it up, or its lease could have expired. */
export interface Hold extends Timed {
  readonly kind: "hold";
  readonly lock: string;
  readonly token: number;
}

/** A client could not finish its work after the faults. */
export interface Stuck extends Timed {
  readonly kind: "stuck";
  readonly work: "read" | "watch";
  readonly text: string;
}

export type Entry = Call | OtherCall | Watched | Hold | Stuck;

const FILE = /^history-\w+\.jsonl$/;

export function appendHistory(directory: string, name: string, entries: readonly Entry[]): void {
  const lines = entries.map((entry) =>
    JSON.stringify(entry, (_key, value: unknown) => (typeof value === "bigint" ? { bigint: `${value}` } : value)),
  );
  appendFileSync(join(directory, `history-${name}.jsonl`), lines.map((line) => `${line}\n`).join(""));
}

/** The entries of all clients, by their start. */
export function historyOf(directory: string): Entry[] {
  const files = readdirSync(directory).filter((name) => FILE.test(name));
  // The text after the last line break is empty, unless the process was killed in a write.
  const lines = files.flatMap((name) => readFileSync(join(directory, name), "utf8").split("\n").slice(0, -1));
  const entries: Entry[] = lines.map((line) =>
    JSON.parse(line, (_key, value) => (typeof value?.bigint === "string" ? BigInt(value.bigint) : value)),
  );
  return entries.sort((a, b) => a.from - b.from);
}
