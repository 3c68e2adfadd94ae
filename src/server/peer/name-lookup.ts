import type { LookupAddress } from "node:dns";
import * as dns from "node:dns";
import type { LookupFunction } from "node:net";
import type { Env, Timer } from "../../platform/env.ts";

export type ResolveName = (
  hostname: string,
  callback: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
) => void;

/** Time to wait for the resolver if an address is known from an earlier lookup. */
const FALLBACK_MS = 500;

interface Waiting {
  readonly all: boolean;
  /** 4 or 6, or 0 for both. */
  readonly family: number;
  readonly callback: Parameters<LookupFunction>[2];
}

/**
 * Looks up the host names of peers.
 *
 * A lookup takes 10 seconds or more if the resolver does not respond, for example on a member that is partitioned from the
 * network. Peers are dialled more often than that. If each dial had its own lookup, the lookups would queue up, and a
 * member would have to wait for all of them after the network has recovered. Therefore:
 *
 * - There is only one lookup per name at a time. All dials share its result. At most ten dials per second and stream
 *   wait.
 * - If the resolver is slow or fails, the address from the last successful lookup is used. It may belong to another
 *   host by now. This is harmless: both sides of a connection identify themselves, and a closed port only makes this
 *   member ask for pre-votes.
 */
export class NameLookup {
  readonly #env: Env;
  readonly #resolve: ResolveName;
  readonly #waiting = new Map<string, Waiting[]>();
  readonly #known = new Map<string, readonly LookupAddress[]>();

  constructor(env: Env, resolve: ResolveName = (name, callback) => dns.lookup(name, { all: true }, callback)) {
    this.#env = env;
    this.#resolve = resolve;
  }

  /** The `lookup` option of a socket. */
  readonly lookup: LookupFunction = (hostname, options, callback) => {
    let pending = true;
    let fallback: Timer | undefined;
    const once: Waiting["callback"] = (...answer) => {
      if (!pending) return;
      pending = false;
      fallback?.cancel();
      callback(...answer);
    };
    const waiting = { all: options.all === true, family: Number(options.family ?? 0), callback: once };
    const known = this.#known.get(hostname);
    if (known !== undefined) fallback = this.#env.setTimer(() => deliver(waiting, known, hostname), FALLBACK_MS);
    this.#ask(hostname, waiting);
  };

  /** Returns an empty list if the name has no address. */
  addressesOf(hostname: string): Promise<readonly string[]> {
    return new Promise((resolve) => {
      this.lookup(hostname, { all: true }, (_, found) => {
        resolve(typeof found === "string" ? [] : found.map(({ address }) => address));
      });
    });
  }

  #ask(hostname: string, waiting: Waiting): void {
    const others = this.#waiting.get(hostname);
    if (others !== undefined) {
      others.push(waiting);
      return;
    }
    this.#waiting.set(hostname, [waiting]);
    this.#resolve(hostname, (error, addresses) => {
      const found = error === null && addresses.length > 0;
      if (found) this.#known.set(hostname, addresses);
      const usable = found ? addresses : this.#known.get(hostname);
      const waiters = this.#waiting.get(hostname) ?? [];
      this.#waiting.delete(hostname);
      for (const each of waiters) {
        if (usable !== undefined) deliver(each, usable, hostname);
        else each.callback(error ?? notFound(hostname), "", 0);
      }
    });
  }
}

function deliver({ all, family, callback }: Waiting, known: readonly LookupAddress[], hostname: string): void {
  const addresses = known.filter((one) => family === 0 || one.family === family);
  const [first] = addresses;
  if (first === undefined) callback(notFound(hostname), "", 0);
  else if (all) callback(null, addresses);
  else callback(null, first.address, first.family);
}

function notFound(hostname: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`no address for ${hostname}`), { code: "ENOTFOUND", hostname });
}
