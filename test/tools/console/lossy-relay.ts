import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import { freePort } from "../../support/ports.ts";

/** Stands between a client and the members, and loses one request, or the answer to it. */
export class LossyRelay {
  readonly endpoints: string[] = [];
  readonly #sockets = new Set<Socket>();
  #lost: "request" | "answer" | undefined;
  #trap: { readonly text: string; readonly loses: "request" | "answer"; readonly spring: () => void } | undefined;

  /** The relay is closed after the test. */
  static async start(ports: readonly number[]): Promise<LossyRelay> {
    const relay = new LossyRelay();
    onTestFinished(() => relay.cut());
    for (const target of ports) {
      const port = await freePort();
      const server = createServer((client) => relay.#join(client, connect(target, "127.0.0.1")));
      await once(server.listen(port, "127.0.0.1"), "listening");
      onTestFinished(() => void server.close());
      relay.endpoints.push(`127.0.0.1:${port}`);
    }
    return relay;
  }

  /** Resolves when a request with this text has come. No answer arrives from then on, until `cut`. */
  lose(loses: "request" | "answer", text: string): Promise<void> {
    return new Promise((spring) => {
      this.#trap = { text, loses, spring };
    });
  }

  /** Forwards nothing until `cut`. */
  hang(): void {
    this.#lost = "request";
  }

  /** Ends all connections. New ones work. */
  cut(): void {
    this.#lost = undefined;
    for (const socket of this.#sockets) socket.destroy();
  }

  #join(client: Socket, member: Socket): void {
    client.on("data", (chunk) => {
      if (this.#trap !== undefined && chunk.includes(this.#trap.text)) {
        this.#lost = this.#trap.loses;
        this.#trap.spring();
        this.#trap = undefined;
      }
      if (this.#lost !== "request") member.write(chunk);
    });
    member.on("data", (chunk) => this.#lost === undefined && client.write(chunk));
    for (const [socket, other] of [
      [client, member],
      [member, client],
    ] as const) {
      this.#sockets.add(socket.setNoDelay());
      socket.on("error", () => other.destroy());
      socket.on("close", () => this.#sockets.delete(socket) && other.destroy());
    }
  }
}
