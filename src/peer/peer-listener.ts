import { reverse } from "node:dns/promises";
import * as http from "node:http";
import type { AuditOutput } from "../platform/logging/audit-line.ts";
import type { KeptPorts } from "../platform/network/kept-ports.ts";
import { Listener } from "../platform/network/listener.ts";
import type { HostLookup } from "../platform/tls/source-check.ts";
import type { TlsFiles } from "../platform/tls/tls-files.ts";
import type { NameLookup } from "./name-lookup.ts";
import { PeerRouter, type RouterOptions } from "./peer-router.ts";

export interface PeerListenerOptions extends RouterOptions {
  readonly listenUrls: readonly string[];
  readonly sharesPorts: boolean;
  readonly keptPorts: KeptPorts | undefined;
  readonly names: NameLookup;
  readonly tls: TlsFiles | undefined;
  readonly auditLog?: AuditOutput | undefined;
}

/** Rejects if one of the URLs cannot be listened on. No listener is left open then. Returns a function that closes it. */
export async function listenForPeers(options: PeerListenerOptions): Promise<() => Promise<void>> {
  const { limits, env, logger, listenUrls, sharesPorts, names, tls } = options;
  const router = new PeerRouter(options);
  const server = http.createServer({
    headersTimeout: limits.headerTimeoutMs,
    // Bodies have their own timeouts. That of a snapshot has no limit on the total time.
    requestTimeout: 0,
    keepAliveTimeout: limits.idleTimeoutMs,
    connectionsCheckingInterval: Math.ceil(limits.headerTimeoutMs / 4),
  });
  server.on("request", (request, response) => router.route(request, response));
  // Node checks the timeouts only after this event, and this server never listens itself.
  server.emit("listening");
  const listener = new Listener({
    endpoint: "peer",
    maxConnections: limits.connections,
    handshakeTimeoutMs: limits.headerTimeoutMs,
    sharesPorts,
    keptPorts: options.keptPorts,
    auditLog: options.auditLog,
    ...(tls?.config.files.cert && { tls: { files: tls, hosts: hostLookup(names) } }),
    env,
    logger,
  });
  server.on("request", ({ socket }) => listener.used(socket));
  await listener.listen(listenUrls, (socket) => server.emit("connection", socket));
  return () => {
    server.close();
    return listener.close();
  };
}

function hostLookup(names: NameLookup): HostLookup {
  return {
    addressesOf: (name) => names.addressesOf(name),
    async namesOf(address) {
      try {
        return await reverse(address);
      } catch {
        // The address has no name, or DNS is not available. The certificate is refused in both cases.
        return [];
      }
    },
  };
}
