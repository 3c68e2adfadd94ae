import type { IncomingMessage } from "node:http";
import { TLSSocket } from "node:tls";
import type { RefusesOrigin } from "./origin-check.ts";

/** Which web pages and host names may reach the HTTP endpoints. */
export interface HttpAccess {
  /** Host names that requests without TLS may be addressed to. "*" allows all. */
  readonly allowedHosts: readonly string[];
  readonly refusesOrigin: RefusesOrigin;
}

/**
 * Returns the name that the request is addressed to if this name is not allowed.
 *
 * This protects against DNS rebinding: a web page can have its own host name resolve to the address of this member, but the
 * request then names that host. With TLS, the certificate protects.
 */
export function refusedHost({ headers, socket }: IncomingMessage, { allowedHosts }: HttpAccess): string | undefined {
  if (allowedHosts.includes("*") || socket instanceof TLSSocket) return undefined;
  const host = withoutPort(headers.host ?? "");
  return allowedHosts.includes(host) ? undefined : host;
}

function withoutPort(host: string): string {
  const [, inBrackets, name] = /^(?:\[([^\]]*)\]|([^:]*)):[^:]*$/.exec(host) ?? [];
  return inBrackets ?? name ?? host;
}

/** The text of etcd, which says how to allow the host. */
export function refusalOf(host: string): string {
  return `
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist ${JSON.stringify(host)}

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).

`;
}

/** The headers that let a page from this origin read the response. None if the origin is not allowed. */
export function corsHeaders(allowed: readonly string[], origin: string | undefined): Readonly<Record<string, string>> {
  const isAllowed = origin !== undefined && allowed.includes(origin);
  if (!allowed.includes("*") && !isAllowed) return {};
  return {
    "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
    "access-control-allow-origin": allowed.includes("*") ? "*" : (origin as string),
    "access-control-allow-headers": "accept, content-type, authorization",
  };
}
