/** Decides which requests the console answers. */
import { timingSafeEqual } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";

/** Any port, because an ssh tunnel may have another one. Another name is that of a site which resolves to this machine. */
const LOOPBACK = /^(127\.0\.0\.1|localhost|\[::1\])(:\d{1,5})?$/i;

/** Returns why a request is not from the user or the console's own page, if it is not. */
export function foreignReason(headers: IncomingHttpHeaders): string | undefined {
  const { host = "", origin, "sec-fetch-site": site = "none", "sec-fetch-dest": destination } = headers;
  if (!LOOPBACK.test(host)) return "The console answers only to the names 127.0.0.1 and localhost.";
  // A link or the file of browser.ts may lead to the page.
  const isEmbedded = site !== "none" && site !== "same-origin" && destination !== "document";
  if (isEmbedded || (origin !== undefined && origin !== `http://${host}`)) {
    return "The console answers no requests of other pages.";
  }
  return undefined;
}

/** The token is in each address. A cookie would also be sent to every other server on this machine. */
export function tokenReason(query: URLSearchParams, token: string): string | undefined {
  const [given, expected] = [Buffer.from(query.get("token") ?? ""), Buffer.from(token)];
  if (given.length === expected.length && timingSafeEqual(given, expected)) return undefined;
  return "The token is missing or wrong. Open the whole address that `quorate console` has printed. It changes with each start.";
}
