/** Clients and servers that tests control byte by byte. They are closed when the test ends. */
import * as http from "node:http";
import * as net from "node:net";
import { onTestFinished } from "vitest";

export interface Connection {
  readonly socket: net.Socket;
  /** All bytes that were received. */
  text: string;
  ended: boolean;
}

export function connect(port: number, first: string): Connection {
  const socket = net.connect(port, "127.0.0.1");
  const connection = { socket, text: "", ended: false };
  socket.on("data", (bytes) => (connection.text += bytes.toString("latin1")));
  socket.on("error", () => undefined);
  socket.on("close", () => (connection.ended = true));
  socket.write(first);
  onTestFinished(() => void socket.destroy());
  return connection;
}

/** `request` is the method and the path. */
export function requestHead(request: string, headers: Readonly<Record<string, string>>, version = "1.1"): string {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `${request} HTTP/${version}\r\nHost: x\r\n${lines.join("")}\r\n`;
}

export function chunk(data: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`${data.length.toString(16)}\r\n`), data, Buffer.from("\r\n")]);
}

/** Calls `write` repeatedly until the test ends. */
export function drip(write: () => void): void {
  const timer = setInterval(write, 20);
  onTestFinished(() => clearInterval(timer));
}

/** Returns the URL of the server. */
export async function serveTcp(serve: (socket: net.Socket) => void): Promise<string> {
  return listen(net.createServer({ noDelay: true }, serve));
}

/** Returns the URL of the server. */
export async function serveHttp(serve: http.RequestListener): Promise<string> {
  const server = http.createServer((request, response) => {
    request.on("error", () => undefined);
    response.on("error", () => undefined);
    serve(request, response);
  });
  return listen(server);
}

async function listen(server: net.Server): Promise<string> {
  const sockets: net.Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => undefined)));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `http://127.0.0.1:${(server.address() as net.AddressInfo).port}`;
}
