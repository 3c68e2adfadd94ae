/** When the certificates of a member end. */
import type { X509Certificate } from "node:crypto";
import type { Logger } from "../logging/log.ts";
import type { NamedFile } from "./tls-config.ts";

export interface Expiry extends NamedFile {
  /** In milliseconds since 1970. */
  readonly endsAt: number;
}

const WARNING_MS = 14 * 86_400_000;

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

export function warnOfExpiries(expiries: readonly Expiry[], now: number, log: Logger): void {
  for (const { flag, path, endsAt } of expiries) {
    if (endsAt - now > WARNING_MS) continue;
    log.warn(
      { flag, path, "not-after": new Date(endsAt).toISOString(), advice: "replace the file; no restart is needed" },
      endsAt < now ? "a certificate has expired, so new connections fail" : "a certificate expires within 14 days",
    );
  }
}
