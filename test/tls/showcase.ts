import { once } from "node:events";
import { Server } from "node:net";
import { connect, createServer } from "node:tls";
import type { Certificate } from "../support/certificates.ts";
import { freePort } from "../support/ports.ts";

/** A server that shows a certificate, and notes whether its clients send a request. It never answers. */
export class Showcase {
  readonly port: number;
  /** The server names (SNI) of the clients that sent a request. "" stands for none. */
  readonly serverNames = new Set<string>();
  #ended = 0;
  #isSilent = false;
  readonly #server: Server;

  private constructor({ cert, key }: Certificate, port: number) {
    this.port = port;
    const secure = createServer({ cert, key, ciphers: WEAK_TOO, ALPNProtocols: ["http/1.1", "h2"] }, (socket) => {
      socket.on("error", () => socket.destroy());
      socket.once("data", () => {
        this.serverNames.add(socket.servername || "");
        socket.destroy();
      });
    });
    this.#server = new Server((socket) => {
      socket.on("error", () => socket.destroy()).on("close", () => this.#ended++);
      if (this.#isSilent) socket.resume();
      else secure.emit("connection", socket);
    });
  }

  static async open(certificate: Certificate): Promise<Showcase> {
    const showcase = new Showcase(certificate, await freePort());
    await once(showcase.#server.listen(showcase.port, "127.0.0.1"), "listening");
    return showcase;
  }

  get isAccepted(): boolean {
    return this.serverNames.size > 0;
  }

  /** The number of connections that have ended. */
  get ended(): number {
    return this.#ended;
  }

  /** Lets further connections wait. A member would dial a closed port many times a second, which delays its other handshakes. */
  silence(): void {
    this.#isSilent = true;
  }

  close(): void {
    this.#server.close();
  }
}

/** Otherwise OpenSSL refuses to show certificates with SHA-1. */
const WEAK_TOO = "DEFAULT@SECLEVEL=0";

/** Resolves with whether the server at this port answers a client that shows the certificate. */
export function isServed(port: number, { cert, key }: Certificate, maxVersion: "TLSv1.2" | "TLSv1.3" = "TLSv1.3") {
  return new Promise<boolean>((resolve) => {
    const socket = connect({
      host: "127.0.0.1",
      port,
      cert,
      key,
      maxVersion,
      ciphers: WEAK_TOO,
      rejectUnauthorized: false,
    });
    socket.write("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n");
    socket.once("data", (data) => {
      resolve(String(data).startsWith("HTTP/1.1 200"));
      socket.destroy();
    });
    socket.on("error", () => resolve(false));
    socket.on("close", () => resolve(false));
  });
}
