/** The console's HTTP server: the page, its WebSocket, and downloads. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { WebSocketServer } from "ws";
import { CommandFailure, Exit, messageOf } from "../cli/failure.ts";
import { Downloads } from "./downloads.ts";
import { foreignReason, tokenReason } from "./guard.ts";
import { LARGEST_MESSAGE } from "./messages.ts";
import type { OpenCluster } from "./open-cluster.ts";
import { servePage } from "./page-link.ts";

/** The files of the page by their paths, with gzip and in base64. scripts/build/program.mjs puts them into the bundle. */
declare const CONSOLE_PAGE: Readonly<Record<string, string>>;

const USUAL_PORT = 2378;

const HEADERS = {
  "cache-control": "no-store",
  "content-security-policy": "default-src 'none'; frame-ancestors 'none'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};

export interface ConsoleServer {
  /** With the token. */
  readonly url: string;
  close(): Promise<void>;
}

export async function startServer(clusters: readonly OpenCluster[], port: number | undefined): Promise<ConsoleServer> {
  const token = randomBytes(24).toString("hex");
  const downloads = new Downloads();
  const sockets = new WebSocketServer({ noServer: true, maxPayload: LARGEST_MESSAGE });

  const server = createServer((request, response) => {
    const { path, query } = targetOf(request);
    for (const [name, value] of Object.entries(HEADERS)) response.setHeader(name, value);
    const foreign = foreignReason(request.headers);
    if (foreign === undefined && request.method === "GET" && downloads.serve(path, response)) return;
    const refusal = foreign ?? tokenReason(query, token);
    if (refusal !== undefined) sendText(response, 403, refusal);
    else if (request.method !== "GET") sendText(response.setHeader("allow", "GET"), 405, "Only GET is allowed.");
    else if (path === "/") sendPage(response, request.headers.host as string, token, clusters);
    else if (Object.hasOwn(CONSOLE_PAGE, path)) sendFile(response, path);
    else sendText(response, 404, "The console has no such file.");
  });
  server.on("upgrade", (request, socket, head) => {
    socket.on("error", () => socket.destroy());
    const refusal = foreignReason(request.headers) ?? tokenReason(targetOf(request).query, token);
    if (refusal === undefined)
      sockets.handleUpgrade(request, socket, head, (page) => servePage(page, clusters, downloads));
    else socket.end(`HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n${refusal}\n`, () => socket.destroy());
  });
  await listen(server, port);
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/?token=${token}`,
    async close() {
      for (const socket of sockets.clients) socket.terminate();
      server.close().closeAllConnections();
      await once(server, "close");
    },
  };
}

async function listen(server: Server, port: number | undefined): Promise<void> {
  try {
    await once(server.listen(port ?? USUAL_PORT, "127.0.0.1"), "listening");
  } catch (error) {
    if (port === undefined) return await listen(server, 0);
    throw new CommandFailure(Exit.failed, messageOf(error), "Choose another --port, or leave it out.");
  }
}

function targetOf({ url = "" }: IncomingMessage): { readonly path: string; readonly query: URLSearchParams } {
  const [path = "", query] = url.split("?", 2);
  return { path, query: new URLSearchParams(query) };
}

function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "content-type": "text/plain; charset=utf-8" }).end(`${text}\n`);
}

function sendFile(response: ServerResponse, path: string): void {
  const type = path.endsWith(".css") ? "text/css" : "text/javascript";
  response.writeHead(200, { "content-type": `${type}; charset=utf-8`, "content-encoding": "gzip" });
  response.end(Buffer.from(CONSOLE_PAGE[path] as string, "base64"));
}

function sendPage(response: ServerResponse, host: string, token: string, clusters: readonly OpenCluster[]): void {
  const nonce = randomBytes(16).toString("hex");
  const policy = [
    "default-src 'none'",
    `script-src 'nonce-${nonce}'`,
    `style-src 'nonce-${nonce}'`,
    // Some browsers do not count WebSockets as 'self'. A policy cannot name an IPv6 address.
    `connect-src 'self'${host.startsWith("[") ? "" : ` ws://${host}`}`,
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    // The browser refuses innerHTML and all other ways to turn text into markup.
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ];
  const names = encodeURIComponent(JSON.stringify(clusters.map(({ name }) => name)));
  response.writeHead(200, { "content-type": "text/html; charset=utf-8", "content-security-policy": policy.join("; ") });
  response.end(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Quorate console</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(ICON)}">
<link rel="stylesheet" nonce="${nonce}" href="/page.css?token=${token}">
<script defer nonce="${nonce}" src="/page.js?token=${token}"></script>
<body data-clusters="${names}" data-time-zone="${timeZone()}"><noscript>The console needs JavaScript.</noscript></body>
</html>
`);
}

/** A browser knows zones only by name. If TZ names none, the command changes to UTC, so that its texts agree with the page. */
function timeZone(): string {
  const name: string | undefined = new Intl.DateTimeFormat().resolvedOptions().timeZone;
  if (name !== undefined && name !== "Etc/Unknown") return name;
  process.env.TZ = "UTC";
  return "UTC";
}

const ICON =
  '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24" fill="#3b76e8"><circle cx="12" cy="6" r="5"/><circle cx="5.5" cy="17" r="5"/><circle cx="18.5" cy="17" r="5"/></svg>';
