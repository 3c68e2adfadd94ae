/** The program of an I/O thread. It does the handshakes of its connections, and passes their plain bytes on. */
import type { Socket } from "node:net";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import type { Logger } from "../../logging/log.ts";
import { createNodeEnv } from "../../node-env.ts";
import { HandshakeQueue } from "../../tls/handshake-queue.ts";
import { commonNameOf, isEncrypted } from "../../tls/identity.ts";
import { type Contents, materialOf, type TlsMaterial } from "../../tls/tls-files.ts";
import { TlsGate } from "../../tls/tls-gate.ts";
import { Entrance } from "../entrance.ts";
import { keyOf } from "../idle-connections.ts";
import { type Adoption, Kind, Outbox, type Report, readRecords, type ThreadData, Windows } from "./messages.ts";

/** The time for writes that the main thread took for complete when it closed their connection. */
const LINGER_MS = 500;

const port = parentPort as MessagePort;
const { endpoint, handshakeTimeoutMs, tls } = workerData as ThreadData;
const env = createNodeEnv();
const outbox = new Outbox((records) => port.postMessage(records, [records]), env.nextTurn);
const windows = new Windows();
const connections = new Map<number, Connection>();
/** The connections before the end of their handshake, by their addresses. The gate passes on another socket. */
const entering = new Map<string, Connection>();

const report = (message: Report): void => port.postMessage(message);
const logAt = (level: keyof Logger) => (fields: object, msg: string) => report({ level, fields, msg });
const logger: Logger = { debug: logAt("debug"), info: logAt("info"), warn: logAt("warn"), error: logAt("error") };

class Connection {
  readonly #id: number;
  #socket: Socket;
  /** Bytes that the server in the main thread has not taken yet. */
  #sentBytes = 0;

  constructor(id: number, accepted: Socket) {
    const key = keyOf(accepted);
    this.#id = id;
    this.#socket = accepted;
    connections.set(id, this);
    entering.set(key, this);
    // A failed connection concerns only its client.
    accepted.on("error", (error) => logger.debug({ error: String(error) }, `${endpoint} connection failed`));
    accepted.once("close", () => {
      if (entering.get(key) === this) entering.delete(key);
      connections.delete(id);
      this.#count(-this.#sentBytes);
      outbox.add(Kind.closed, id);
    });
  }

  open(socket: Socket): void {
    const name = commonNameOf(socket);
    this.#socket = socket;
    if (name !== undefined) outbox.add(Kind.verified, this.#id, Buffer.from(name));
    else outbox.add(isEncrypted(socket) ? Kind.encrypted : Kind.plain, this.#id);
    // The main thread decides when the output ends.
    socket.allowHalfOpen = true;
    socket.on("data", (chunk: Buffer) => {
      if (!connections.has(this.#id)) return;
      outbox.add(Kind.data, this.#id, chunk);
      this.#count(chunk.length);
      if (this.#sentBytes >= windows.bytes) socket.pause();
    });
    socket.on("end", () => outbox.add(Kind.end, this.#id));
    socket.resume();
  }

  onRecord(kind: number, bytes: Buffer): void {
    const socket = this.#socket;
    switch (kind) {
      case Kind.data:
        socket.write(bytes);
        return;
      case Kind.awaitedData:
        socket.write(bytes, this.#confirm);
        return;
      case Kind.end:
        socket.end(this.#confirm);
        return;
      case Kind.taken:
        this.#count(-bytes.readUInt32LE());
        if (this.#sentBytes < windows.bytes) socket.resume();
        return;
      default:
        if (kind === Kind.close && socket.writableLength > 0) this.#linger();
        else socket.destroy();
    }
  }

  readonly #confirm = (error?: Error | null): void => {
    if (!error) outbox.add(Kind.written, this.#id);
  };

  #linger(): void {
    const socket = this.#socket;
    const timer = env.setTimer(() => socket.destroy(), LINGER_MS);
    socket.once("close", () => timer.cancel());
    socket.destroySoon();
  }

  #count(bytes: number): void {
    windows.count(this.#sentBytes, this.#sentBytes + bytes);
    this.#sentBytes += bytes;
  }
}

function serve(socket: Socket): void {
  const key = keyOf(socket);
  const connection = entering.get(key);
  entering.delete(key);
  // A connection that its client has reset has no address.
  if (connection === undefined || socket.remoteAddress === undefined) socket.destroy();
  else connection.open(socket);
}

let material: TlsMaterial;

/** The buffers arrive as plain arrays of bytes. */
function useFiles(contents: Contents): void {
  const buffers = Object.entries(contents).map(([kind, bytes]) => [kind, Buffer.from(bytes)]);
  if (tls !== undefined) material = materialOf(tls.config, Object.fromEntries(buffers));
}

function openGate({ config, protocols, contents }: NonNullable<ThreadData["tls"]>): TlsGate {
  useFiles(contents);
  const files = { config, current: () => material };
  const common = { files, handshakeTimeoutMs, env, logger, ...(protocols && { protocols }) };
  return new TlsGate({ ...common, onDenied: (...denial) => report({ denial }) }, serve);
}

const entrance = new Entrance({ env, handshakeTimeoutMs }, new HandshakeQueue(env), tls && openGate(tls), serve);

function adopt({ id, socket, schemes, isReady, contents }: Adoption): void {
  if (contents !== undefined) useFiles(contents);
  new Connection(id, socket);
  entrance.enter(socket, schemes, () => isReady);
}

port.on("message", (message: ArrayBuffer | Adoption) => {
  if ("socket" in message) adopt(message);
  else readRecords(message, (kind, id, bytes) => connections.get(id)?.onRecord(kind, bytes));
});
// The main thread would wait for the lost connection for ever.
port.on("messageerror", (error) => {
  throw error;
});
