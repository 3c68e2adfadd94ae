/**
 * Explains a failure that comes from the dates of a command's own certificate. Commands still try such a certificate, because
 * a member may not ask for it, or may have another time.
 */
import { hasTlsCause } from "../../../client/tls-causes.ts";
import type { TlsContext } from "../../../platform/tls/tls-context.ts";

const SUBJECT = "your certificate";

/** Whether the text names a mistake in the settings for TLS, so that no other advice is needed. */
export const isExplained = (failure: string): boolean => hasTlsCause(failure) || failure.includes(SUBJECT);

/** Returns undefined if there is no certificate, or if its whole chain is valid now. */
export async function whyUntimely(context: TlsContext | undefined, flag = "--cert"): Promise<string | undefined> {
  if (context?.options.cert === undefined) return undefined;
  const { X509Certificate } = await import("node:crypto");
  const chain = String(context.options.cert).match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  const now = new Date();
  for (const [position, pem] of chain.entries()) {
    const { validFrom, validTo } = new X509Certificate(pem);
    const [start, end] = [new Date(validFrom), new Date(validTo)];
    const subject = `${position === 0 ? "" : "an issuer of "}${SUBJECT} (${flag})`;
    if (end < now) return `${subject} expired at ${end.toISOString()}`;
    if (start > now) return `${subject} is not valid before ${start.toISOString()}, and it is now ${now.toISOString()}`;
  }
  return undefined;
}
