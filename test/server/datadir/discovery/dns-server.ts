import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";

export interface ServiceRecord {
  readonly target: string;
  readonly port: number;
}

const SRV = 33;
const HEADER_BYTES = 12;
const NAME_ERROR = 3;

/** A DNS server on 127.0.0.1 that has only SRV records. */
export class DnsServer {
  readonly #socket: Socket;
  readonly #records: Map<string, readonly ServiceRecord[]>;
  /** The names of all questions for SRV records. */
  readonly asked: string[] = [];

  private constructor(socket: Socket, records: Map<string, readonly ServiceRecord[]>) {
    this.#socket = socket;
    this.#records = records;
    socket.on("message", (question, from) => socket.send(this.#answer(question), from.port, from.address));
  }

  static async open(records: Readonly<Record<string, readonly ServiceRecord[]>> = {}, port = 0): Promise<DnsServer> {
    const socket = createSocket("udp4");
    socket.bind(port, "127.0.0.1");
    await once(socket, "listening");
    return new DnsServer(socket, new Map(Object.entries(records)));
  }

  /** As for `setServers` of Node's resolvers. */
  get address(): string {
    return `127.0.0.1:${this.#socket.address().port}`;
  }

  set(name: string, records: readonly ServiceRecord[]): void {
    this.#records.set(name, records);
  }

  close(): void {
    this.#socket.close();
  }

  #answer(message: Buffer): Buffer {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (let length = message[at] ?? 0; length > 0; length = message[at] ?? 0) {
      labels.push(message.toString("latin1", at + 1, at + 1 + length));
      at += 1 + length;
    }
    const name = labels.join(".").toLowerCase();
    const isForService = message.readUInt16BE(at + 1) === SRV;
    if (isForService) this.asked.push(name);
    const records = isForService ? this.#records.get(name) : undefined;
    const header = Buffer.from(message.subarray(0, HEADER_BYTES));
    header.writeUInt16BE(0x8180 | (records === undefined ? NAME_ERROR : 0), 2);
    header.writeUInt16BE(1, 4);
    header.writeUInt16BE(records?.length ?? 0, 6);
    header.writeUInt32BE(0, 8);
    return Buffer.concat([header, message.subarray(HEADER_BYTES, at + 5), ...(records ?? []).map(encoded)]);
  }
}

/** The record for the name of the question, which is at the first byte after the header. */
function encoded({ target, port }: ServiceRecord): Buffer {
  const labels = target.split(".").map((label) => Buffer.concat([Buffer.from([label.length]), Buffer.from(label)]));
  const host = Buffer.concat([...labels, Buffer.from([0])]);
  const head = Buffer.alloc(18);
  head.writeUInt16BE(0xc000 | HEADER_BYTES, 0);
  head.writeUInt16BE(SRV, 2);
  head.writeUInt16BE(1, 4);
  head.writeUInt32BE(60, 6);
  head.writeUInt16BE(6 + host.length, 10);
  head.writeUInt16BE(port, 16);
  return Buffer.concat([head, host]);
}
