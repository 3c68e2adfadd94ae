import { type ClientHttp2Session, type ClientHttp2Stream, connect as connectHttp2 } from "node:http2";
import { connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls, type SecureContext } from "node:tls";
import { encode } from "../../../../proto/codec.ts";
import type { Rpc } from "../../../support/client.ts";

const PATIENCE_MS = 60_000;

export class CallEndedError extends Error {}

/** The connection of a program that crashes: it ends with a TCP reset, while its calls are open. */
export class DoomedConnection implements Disposable {
  readonly #socket: Socket;
  readonly #session: ClientHttp2Session;
  /** The first problem of the connection or of a call. */
  #problem: string | undefined;

  constructor(port: number, secureContext: SecureContext) {
    const socket = connectTcp({ port, host: "127.0.0.1", noDelay: true });
    const createConnection = () =>
      connectTls({ socket, secureContext, servername: "localhost", ALPNProtocols: ["h2"] });
    this.#socket = socket;
    this.#session = connectHttp2(`https://127.0.0.1:${port}`, { createConnection });
    this.#session.on("error", ({ message }) => (this.#problem ??= message));
  }

  /** Begins a call, and does not wait for a response. */
  begin<Request>(rpc: Rpc<Request, unknown>, request: Partial<Request>): void {
    this.#open(rpc).end(messageOf(rpc, request));
  }

  /** Begins a call, and sends all of its request but the last byte. */
  beginPartly<Request>(rpc: Rpc<Request, unknown>, request: Partial<Request>): void {
    this.#open(rpc).write(messageOf(rpc, request).subarray(0, -1));
  }

  /** Begins a stream, and resolves at its first response. */
  stream<Request>(rpc: Rpc<Request, unknown>, request: Partial<Request>): Promise<void> {
    const call = this.#open(rpc);
    call.write(messageOf(rpc, request));
    return new Promise((resolve, reject) => {
      call.once("data", () => resolve());
      call.setTimeout(PATIENCE_MS, () => reject(new Error(`no response to ${rpc.path} in ${PATIENCE_MS} ms`)));
      for (const end of ["end", "close"]) call.once(end, () => reject(new CallEndedError(this.#problem)));
    });
  }

  /** A call that the member has refused cannot be abandoned, so it would test nothing. */
  checkCallsAreOpen(): void {
    if (this.#problem !== undefined) throw new CallEndedError(this.#problem);
  }

  [Symbol.dispose](): void {
    this.#socket.resetAndDestroy();
    this.#session.destroy();
  }

  #open({ path }: Rpc<unknown, unknown>): ClientHttp2Stream {
    const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" };
    const call = this.#session.request(headers);
    const noteStatus = ({ "grpc-status": status, "grpc-message": message }: Record<string, unknown>): void => {
      if (status !== undefined) this.#problem ??= `${path} has ended with status ${status}: ${message}`;
    };
    call.on("response", noteStatus).on("trailers", noteStatus);
    call.on("error", ({ message }) => (this.#problem ??= message));
    return call.resume();
  }
}

function messageOf<Request>(rpc: Rpc<Request, unknown>, request: Partial<Request>): Buffer {
  const body = encode(rpc.request, rpc.request.create(request));
  const header = Buffer.alloc(5);
  header.writeUInt32BE(body.length, 1);
  return Buffer.concat([header, body]);
}
