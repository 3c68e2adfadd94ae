/**
 * Keeps web pages out. A browser lets every page send a POST or open a WebSocket, and names the page in the header Origin.
 * Other clients do not send that header, except for some libraries for WebSockets, which name the address of the member.
 */
import { isIP } from "node:net";
import type { Env } from "../../platform/env.ts";
import { type AuditOutput, earlyDenial } from "../../platform/logging/audit-line.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import { formatUrl, originOf, parseAddress } from "../../platform/network/address.ts";
import type { Config } from "../config/config.ts";
import { textAnswer } from "./rpc/plain-http.ts";

/** Records a request that it refuses. `remote` is the address of the client. */
export type RefusesOrigin = (origin: string | undefined, remote: string) => boolean;

type Origins = Pick<Config, "allowedOrigins" | "advertiseClientUrls" | "listenClientUrls" | "listenClientHttpUrls">;

export const ORIGIN_REFUSAL =
  "quorate: this member refuses requests of web pages: add the origin of the page to --cors";
export const FOREIGN_ORIGIN = textAnswer(403, `${ORIGIN_REFUSAL}\n`);

const LOOPBACK = ["localhost", "127.0.0.1", "::1"];
const ALL_ADDRESSES = ["0.0.0.0", "::"];
const MAX_LOGGED_LENGTH = 200;

export function originCheck(
  config: Origins,
  {
    env,
    logger,
    auditLog,
  }: { readonly env: Env; readonly logger: Logger; readonly auditLog?: AuditOutput | undefined },
): RefusesOrigin {
  const own = [...config.advertiseClientUrls, ...config.listenClientUrls, ...config.listenClientHttpUrls];
  const accepted = new Set([...config.allowedOrigins, ...own.flatMap(originsOf)]);
  const quietLog = new QuietLog(env, logger);
  return (origin, remote) => {
    if (origin === undefined || accepted.has("*") || accepted.has(originOf(origin) ?? origin)) return false;
    quietLog.warn({ origin: origin.slice(0, MAX_LOGGED_LENGTH) }, "refused a request whose origin is not in --cors");
    auditLog?.write(earlyDenial("HTTP", remote, "--cors does not have the origin"));
    return true;
  };
}

/**
 * Whether a client names the address that it has dialled, which the member may not know: that of a container, a service or a
 * forwarded port. `host` is the header Host. A host name counts only with TLS, because a page can give its own name to this member
 * by DNS rebinding.
 */
export function isDialledOrigin(origin: string | undefined, host: string | undefined, isSecure: boolean): boolean {
  if (origin === undefined || host === undefined) return false;
  const dialled = `${isSecure ? "https" : "http"}://${host}`;
  const address = parseAddress(dialled);
  if (address?.kind !== "tcp" || originOf(origin) !== originOf(dialled)) return false;
  return isSecure || isIP(address.host) !== 0 || address.host === "localhost";
}

function originsOf(url: string): string[] {
  const address = parseAddress(url);
  if (address?.kind !== "tcp") return [];
  const hosts = [...LOOPBACK, ...ALL_ADDRESSES].includes(address.host) ? LOOPBACK : [address.host];
  return hosts.flatMap((host) => originOf(formatUrl({ ...address, host })) ?? []);
}
