/** A program of its own that floods a member, as many clients on other machines would. */
import { connect, createServer, type Socket } from "node:net";
import { constants, setPriority } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { rpcs } from "../../proto/generated/services.ts";
import { ApiClient } from "../../test/support/client.ts";
import { serve } from "../../test/support/helper.ts";

export interface Flood {
  /** `handshakes` needs a port with TLS, the others one without. */
  readonly kind: "handshakes" | "headers" | "logins";
  readonly port: number;
  /** Connections that are kept open, or logins at a time. */
  readonly count: number;
}

/** Connections that are opened at a time. They replace those that the member closes. */
const OPENED = { count: 40, everyMs: 10 } as const;
const NEXT_BYTE_MS = 5_000;
const LOGIN_CONNECTIONS = 20;
const AFTER_REFUSAL_MS = 100;

/** The first bytes of a TLS client. */
async function clientHello(): Promise<Buffer> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  const client = connectTls({ host: "127.0.0.1", port: typeof address === "object" ? (address?.port ?? 0) : 0 });
  client.on("error", () => undefined);
  const hello = await new Promise<Buffer>((resolve) => {
    server.once("connection", (socket) => socket.once("data", resolve));
  });
  client.destroy();
  server.close();
  return hello;
}

/** What each connection sends at its start. */
async function startsOf(kind: Flood["kind"]): Promise<readonly Buffer[]> {
  if (kind === "handshakes") {
    const hello = await clientHello();
    return [Buffer.alloc(0), hello.subarray(0, hello.length / 2), hello];
  }
  const settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
  /** A frame of 1,000 bytes with the headers of stream 1. */
  const headers = [0, 0x03, 0xe8, 1, 4, 0, 0, 0, 1];
  const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  return [
    Buffer.from("GET /health HTTP/1.1\r\nx: "),
    Buffer.concat([preface, Buffer.from([...settings, 0, 0, 0, 4, 1, 0, 0, 0, 0, ...headers])]),
  ];
}

const open = new Set<Socket>();
const clients: ApiClient[] = [];
const timers: NodeJS.Timeout[] = [];
let opened = 0;

async function holdConnections({ kind, port, count }: Flood): Promise<void> {
  const starts = await startsOf(kind);
  const openOne = (): void => {
    const start = starts[opened++ % starts.length] as Buffer;
    const socket = connect({ host: "127.0.0.1", port, noDelay: true });
    open.add(socket);
    // The member may close each of them at any time.
    socket.on("error", () => undefined);
    socket.on("close", () => open.delete(socket));
    socket.resume();
    if (start.length > 0) socket.write(start);
  };
  const openSome = (): void => {
    for (let i = 0; i < OPENED.count && open.size < count; i++) openOne();
  };
  timers.push(setInterval(openSome, OPENED.everyMs));
  const sendMore = (): void => {
    for (const socket of open) socket.write("a");
  };
  if (kind === "headers") {
    timers.push(setInterval(sendMore, NEXT_BYTE_MS));
  }
}

async function login(client: ApiClient): Promise<void> {
  while (!client.closed) {
    try {
      await client.unary(rpcs.AuthAuthenticate, { name: "root", password: "wrong" }, { timeoutMs: 60_000 });
    } catch {
      await sleep(AFTER_REFUSAL_MS);
    }
  }
}

const desk = {
  async start(flood: Flood): Promise<void> {
    if (flood.kind !== "logins") return holdConnections(flood);
    for (let i = 0; i < LOGIN_CONNECTIONS; i++) clients.push(new ApiClient(`127.0.0.1:${flood.port}`));
    for (let i = 0; i < flood.count; i++) void login(clients[i % clients.length] as ApiClient);
  },
  /** Connections that are open, and those that were opened since the last stop. */
  state: (): { readonly open: number; readonly opened: number } => ({ open: open.size, opened }),
  stop(): void {
    for (const timer of timers.splice(0)) clearInterval(timer);
    for (const socket of open) socket.destroy();
    for (const client of clients.splice(0)) client.close();
    opened = 0;
  },
};
export type FloodDesk = typeof desk;

// The other machines would not take processor time from the member.
setPriority(constants.priority.PRIORITY_LOW);
serve(desk);
