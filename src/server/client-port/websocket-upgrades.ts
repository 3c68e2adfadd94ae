import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { type ServerOptions, WebSocketServer } from "ws";
import type { Logger } from "../../platform/logging/log.ts";
import { remoteOf } from "../../platform/network/address.ts";
import { type HttpAccess, refusedHost } from "./http-access.ts";
import type { Exchange } from "./json/exchange.ts";
import { isGatewayPath } from "./json/gateway-routes.ts";
import { WebSocketExchange } from "./json/websocket-exchange.ts";
import { isDialledOrigin } from "./origin-check.ts";

export interface UpgradeOptions {
  readonly access: HttpAccess;
  readonly logger: Logger;
  readonly maxMessageBytes: number;
  readonly serveJson: (exchange: Exchange) => Promise<void>;
}

const FORBIDDEN = "HTTP/1.1 403 Forbidden\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
/** The headers that belong to the upgrade. */
const HOP_HEADERS: ReadonlySet<string> = new Set(["upgrade", "connection", "http2-settings"]);

export function acceptWebSockets(http: Server, options: UpgradeOptions): void {
  const { access, logger, maxMessageBytes, serveJson } = options;
  /** Created on demand, because most members never need the package. See scripts/build/rare-packages.mjs. */
  let sockets: WebSocketServer | undefined;
  const settings: ServerOptions = {
    noServer: true,
    clientTracking: false,
    maxPayload: maxMessageBytes,
    // Browsers send the token of the user as a protocol: "Bearer, TOKEN".
    handleProtocols: (protocols) => (protocols.has("Bearer") ? "Bearer" : false),
  };
  const busy = new WeakSet<Duplex>();
  http.on("request", ({ socket }, response) => {
    busy.add(socket);
    response.once("close", () => busy.delete(socket));
  });
  http.on("upgrade", (request: IncomingMessage, socket: Socket, head: Buffer) => {
    const { url = "/", headers } = request;
    if (busy.has(socket)) socket.destroy();
    else if (headers.upgrade?.toLowerCase() !== "websocket" || !isGatewayPath(url) || refusedHost(request, access)) {
      serveWithoutUpgrade(http, request, socket, head);
    } else if (
      !isDialledOrigin(headers.origin, headers.host, socket instanceof TLSSocket) &&
      access.refusesOrigin(headers.origin, remoteOf(socket))
    ) {
      socket.end(FORBIDDEN);
    } else {
      sockets ??= new WebSocketServer(settings);
      sockets.handleUpgrade(request, socket, head, (webSocket) => {
        serveJson(new WebSocketExchange(request, webSocket)).catch((error: unknown) => {
          logger.debug({ url, error: String(error) }, "a WebSocket failed");
          webSocket.terminate();
        });
      });
    }
  });
}

/** Has the server read the request again without its upgrade, which a server may ignore (RFC 9110 §7.8). */
function serveWithoutUpgrade(http: Server, request: IncomingMessage, socket: Socket, head: Buffer): void {
  const { method, url, httpVersion, rawHeaders } = request;
  const lines = [`${method} ${url} HTTP/${httpVersion}`];
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] as string;
    if (!HOP_HEADERS.has(name.toLowerCase())) lines.push(`${name}: ${rawHeaders[at + 1]}`);
  }
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join("\r\n")}\r\n\r\n`, "latin1"), head]));
  http.emit("connection", socket);
  socket.resume();
}
