import { hostOf } from "../network/address.ts";
import type { AuditLine } from "./audit-line.ts";

const PERIOD_MS = 60_000;
/** Of one kind in one period. Further requests are counted together, without what they name. */
const MAX_REQUESTS = 16;
/** A period ends early when its texts have this length. */
const MAX_CHARS = 256 << 10;
const OTHER_REQUESTS = "{}";

interface Count {
  repeats: number;
  since: string;
  address: string;
}

/**
 * Counts the failures that repeat an earlier line, and writes the counts at the end of each period. Failures are of one kind
 * if they have the same user, host, operation and error. The port does not count, because a client may connect for each try.
 */
export class AuditRepeats {
  readonly #write: (line: AuditLine) => void;
  /** By kind, and then by request. Both are the JSON of their fields. */
  readonly #kinds = new Map<string, Map<string, Count>>();
  #chars = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(write: (line: AuditLine) => void) {
    this.#write = write;
  }

  /** Returns false if the line is no repeat. */
  count(line: AuditLine): boolean {
    const [kind, request] = textsOf(line);
    const requests = this.#kinds.get(kind);
    if (requests === undefined) return false;
    const count = requests.get(requests.has(request) || requests.size < MAX_REQUESTS ? request : OTHER_REQUESTS);
    if (count === undefined) return false;
    const { address = "" } = line;
    if (count.repeats++ === 0) Object.assign(count, { address, since: new Date().toISOString() });
    else if (count.address !== address) count.address = `${hostOf(address)}:*`;
    return true;
  }

  /** The line is written in full, and its repeats are counted from now on. */
  remember(line: AuditLine): void {
    if (this.#chars >= MAX_CHARS) this.endPeriod();
    const [kind, request] = textsOf(line);
    const requests = this.#kinds.get(kind) ?? new Map<string, Count>();
    this.#kinds.set(kind, requests.set(request, noRepeats()));
    if (requests.size === MAX_REQUESTS && !requests.has(OTHER_REQUESTS)) requests.set(OTHER_REQUESTS, noRepeats());
    this.#chars += kind.length + request.length;
    this.#timer ??= setTimeout(() => this.endPeriod(), PERIOD_MS).unref();
  }

  endPeriod(): void {
    for (const [kind, requests] of this.#kinds) {
      for (const [request, count] of requests) {
        if (count.repeats > 0) this.#write({ ...JSON.parse(kind), ...JSON.parse(request), ...count });
      }
    }
    this.#kinds.clear();
    this.#chars = 0;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}

const noRepeats = (): Count => ({ repeats: 0, since: "", address: "" });

function textsOf({ user, address = "", operation, outcome, error, ...request }: AuditLine): [string, string] {
  return [JSON.stringify({ user, address: hostOf(address), operation, outcome, error }), JSON.stringify(request)];
}
