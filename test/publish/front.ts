/**
 * A port that accepts connections both with and without TLS, and forwards them to a server without TLS. The scripts use TLS, as
 * they do with a real registry. Only `docker manifest push` never uses it on loopback.
 */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import type { Certificate } from "../support/certificates.ts";

const TLS_HANDSHAKE = 22;

/** Returns a function that closes the port and its connections. */
export async function startFront(port: number, serverPort: number, { cert, key }: Certificate): Promise<() => void> {
  const sockets: Socket[] = [];
  const forward = (client: Socket): void => {
    const server = connect(serverPort, "127.0.0.1");
    server.on("error", () => client.destroy());
    client.on("error", () => server.destroy());
    client.pipe(server).pipe(client);
  };
  const secure = createTlsServer({ cert, key }, forward);
  const front = createServer((client) => {
    sockets.push(client);
    client.on("error", () => client.destroy());
    client.once("data", (first: Buffer) => {
      client.pause().unshift(first);
      if (first[0] === TLS_HANDSHAKE) secure.emit("connection", client);
      else forward(client);
    });
  });
  await once(front.listen(port, "127.0.0.1"), "listening");
  return () => {
    front.close();
    for (const socket of sockets) socket.destroy();
  };
}
