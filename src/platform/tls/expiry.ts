/** When the certificates of a member end. */
import type { X509Certificate } from "node:crypto";
import type { Env, Timer } from "../env.ts";
import type { Logger } from "../logging/log.ts";
import type { NamedFile } from "./tls-config.ts";

export interface Expiry extends NamedFile {
  /** In milliseconds since 1970. */
  readonly endsAt: number;
}

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
export const WARNING_MS = 14 * DAY_MS;

const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** Others need every certificate of a chain. */
export const endOfChain = (chain: readonly X509Certificate[]): number => Math.min(...chain.map(endOf));

/**
 * A file of authorities may contain some that nobody uses any more, and the successor of the one in use. So those count that
 * have signed the member's own certificates, if there are any.
 */
export function endOfAuthorities(authorities: readonly X509Certificate[], own: readonly X509Certificate[]): number {
  const issuers = authorities.filter((authority) => own.some((certificate) => certificate.checkIssued(authority)));
  return Math.max(...(issuers.length > 0 ? issuers : authorities).map(endOf));
}

/** Checks now and then every hour. Warns once for each day that a certificate has left, and daily after its end. */
export function watchExpiries(read: () => readonly Expiry[], env: Env, log: Logger): Timer {
  /** For each flag, the days that were left at the last check. */
  const known = new Map<string, number>();
  let timer: Timer;
  const check = (): void => {
    for (const { flag, path, endsAt } of read()) {
      const leftMs = endsAt - env.wallClock();
      const days = Math.floor(leftMs / DAY_MS);
      if (leftMs < WARNING_MS && known.get(flag) !== days) {
        log.warn(
          { flag, path, "not-after": new Date(endsAt).toISOString(), advice: "replace the file; no restart is needed" },
          leftMs < 0 ? "a certificate has expired, so new connections fail" : "a certificate expires within 14 days",
        );
      }
      known.set(flag, days);
    }
    timer = env.setTimer(check, HOUR_MS);
  };
  check();
  return { cancel: () => timer.cancel() };
}
