/** When the certificates of a member's clients end. */
import type { Env, Timer } from "../env.ts";
import type { Logger } from "../logging/log.ts";
import { DAY_MS, HOUR_MS, WARNING_MS } from "./expiry.ts";
import type { ShownCertificate } from "./shown-certificate.ts";

interface Client {
  readonly name: string;
  readonly host: string;
  readonly endsAt: number;
  connections: number;
  closedAt: number;
  /** A later certificate of this name has appeared on this host, and this one has opened no connection since. */
  isReplaced: boolean;
  /** The days that were left at the last warning. */
  warnedDays?: number;
}

export const MAX_CLIENTS = 1_000;
/** A client without a connection counts for this long, so that scripts are seen too. */
const MEMORY_MS = HOUR_MS;
const LATE_MS = 2 * DAY_MS;

/**
 * A certificate whose whole life is within the warning time would cause a warning for ever. It counts only if a client opens a
 * connection with it in its last two days, and never if it is made for less than that.
 */
function isShortLived({ startsAt, endsAt }: Pick<ShownCertificate, "startsAt" | "endsAt">, now: number): boolean {
  const lifeMs = endsAt - startsAt;
  return lifeMs < LATE_MS || (lifeMs <= WARNING_MS + DAY_MS && endsAt - now > LATE_MS);
}

/**
 * Keeps the certificates that each host has used recently. Several programs may share a name and a host, as behind a load balancer.
 * Times are in milliseconds since 1970.
 */
export class ClientExpiries {
  readonly #clients = new Map<string, Client>();
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Records a connection with a verified certificate. The caller must call the result when the connection closes. */
  connected(
    certificate: Pick<ShownCertificate, "startsAt" | "endsAt">,
    name: string,
    host: string,
    now: number,
  ): (closedAt: number) => void {
    const { endsAt } = certificate;
    const key = `${endsAt} ${host} ${name}`;
    const known = this.#clients.get(key);
    if (known === undefined) this.#replaceEarlier(name, host, endsAt);
    const client = known ?? { name, host, endsAt, connections: 0, closedAt: now, isReplaced: false };
    client.connections++;
    client.isReplaced = false;
    if (!isShortLived(certificate, now)) this.#clients.set(key, client);
    if (this.#clients.size > MAX_CLIENTS) this.#shrink(now);
    return (closedAt) => {
      client.connections--;
      client.closedAt = closedAt;
    };
  }

  /** Returns the earliest end, or undefined without clients. Warns once for each day that a client has left. */
  check(now: number): number | undefined {
    this.#forget(now);
    let earliest: number | undefined;
    for (const client of this.#clients.values()) {
      const { name, host, endsAt } = client;
      earliest = Math.min(earliest ?? endsAt, endsAt);
      const days = Math.floor((endsAt - now) / DAY_MS);
      if (endsAt - now >= WARNING_MS || client.warnedDays === days) continue;
      client.warnedDays = days;
      const advice = "give the client a renewed certificate, and let it connect again";
      this.#logger.warn(
        { "common-name": name, "remote-host": host, "not-after": new Date(endsAt).toISOString(), advice },
        days < 0 ? "a client's certificate has expired" : "a client's certificate expires within 14 days",
      );
    }
    return earliest;
  }

  /** Checks every hour, so that the log warns even if the metrics are never read. */
  watch(env: Env): Timer {
    const check = (): void => {
      this.check(env.wallClock());
      timer = env.setTimer(check, HOUR_MS);
    };
    let timer = env.setTimer(check, HOUR_MS);
    return { cancel: () => timer.cancel() };
  }

  #replaceEarlier(name: string, host: string, endsAt: number): void {
    for (const client of this.#clients.values()) {
      if (client.endsAt < endsAt && client.host === host && client.name === name) client.isReplaced = true;
    }
  }

  #forget(now: number): void {
    for (const [key, { connections, closedAt, isReplaced }] of this.#clients) {
      if (connections === 0 && (isReplaced || now - closedAt >= MEMORY_MS)) this.#clients.delete(key);
    }
  }

  /** Keeps the half that ends first, so that few handshakes pay for the sorting. */
  #shrink(now: number): void {
    this.#forget(now);
    const sorted = [...this.#clients].sort(([, a], [, b]) => a.endsAt - b.endsAt);
    for (const [key] of sorted.slice(MAX_CLIENTS / 2)) this.#clients.delete(key);
  }
}
