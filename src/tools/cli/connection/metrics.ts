import { once } from "node:events";
import { type IncomingMessage, request as requestHttp } from "node:http";
import { connect, type Socket } from "node:net";
import { proxyFor } from "../../../client/proxy.ts";
import { abortable, onAbort } from "../../../platform/abortable.ts";
import { type Address, parseAddress, placeOf } from "../../../platform/network/address.ts";
import { connectSecurely } from "../../../platform/tls/secure-connection.ts";
import { allowUnreadHandshake } from "../../../platform/tls/unread-handshake.ts";
import { Route } from "./channel/route.ts";
import type { Session } from "./session.ts";

const TIMEOUT_MS = 5_000;
/** An etcd with --metrics=extensive sends a tenth of this. */
const MAX_BYTES = 16 << 20;

export interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** A page of metrics in the text format of Prometheus. */
export class Metrics {
  /** Labels are parsed on demand, because callers use few of the thousands of lines. */
  readonly #lines = new Map<string, (readonly [labels: string, value: number])[]>();

  constructor(page: string) {
    for (const [, name = "", labels = "", value] of page.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
      const lines = this.#lines.get(name) ?? [];
      lines.push([labels, Number(value)]);
      this.#lines.set(name, lines);
    }
  }

  /** Values that differ only in their labels are added up. */
  get(name: string): number | undefined {
    return this.#lines.get(name)?.reduce((sum, [, value]) => sum + value, 0);
  }

  series(name: string): Series[] {
    return (this.#lines.get(name) ?? []).map(([labels, value]) => ({ labels: labelsOf(labels), value }));
  }
}

function labelsOf(text: string): Record<string, string> {
  const pairs = [...text.matchAll(/\b(\w+)="((?:[^"\\]|\\.)*)"/g)];
  return Object.fromEntries(
    pairs.map(([, name, value = ""]) => [name, value.replace(/\\(.)/g, (_, char) => (char === "n" ? "\n" : char))]),
  );
}

export async function metricsOf(session: Session, address: string, timeoutMs = TIMEOUT_MS): Promise<Metrics> {
  const { status, body } = await pageOf(session, address, "/metrics", timeoutMs);
  if (status !== 200) throw new NoMetricsError(address, status, body);
  return new Metrics(body);
}

export class NoMetricsError extends Error {
  readonly status: number | undefined;

  constructor(address: string, status: number | undefined, body: string) {
    // The message quotes the refusal of a member, but not the error page of a proxy.
    const isQuoted = status === 503 && /^the member .*\n$/s.test(body);
    super(
      isQuoted ? `${address}: ${body.trim()}` : `${address} answers the request for /metrics with the status ${status}`,
    );
    this.status = status;
  }
}

/** Requests a page of a member over HTTP. The time limit includes the body. */
export async function pageOf(
  session: Session,
  address: string,
  path: string,
  timeoutMs: number,
): Promise<{ readonly status: number | undefined; readonly body: string }> {
  const { url, access } = await session.reach(address);
  const place = parseAddress(url);
  if (place === undefined) throw new Error(`${address} is not an address`);
  const { verifiesServer } = access;
  const context = place.isSecure ? await access.secureContext() : undefined;
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const plain = await socketTo(place, signal);
    const socket =
      context === undefined ? plain : connectSecurely({ socket: plain }, place, context, { verifiesServer });
    const request = requestHttp({
      ...(place.kind === "tcp" && { host: place.host, port: place.port }),
      createConnection: () => allowUnreadHandshake(socket),
      path,
      signal,
    });
    // A later error also ends the body, and is reported there.
    const [response] = (await once(request.on("error", () => undefined).end(), "response")) as [IncomingMessage];
    let body = "";
    for await (const text of response.setEncoding("utf8")) {
      body += text;
      if (body.length > MAX_BYTES) throw new Error(`${address} sends more than ${MAX_BYTES} bytes for ${path}`);
    }
    return { status: response.statusCode, body };
  } catch (error) {
    throw signal.aborted ? new Error(`${address} did not send ${path} in time`) : error;
  }
}

/** Connects to a member without TLS, through the proxy if gRPC uses one. The signal destroys the socket. */
export async function socketTo(address: Address, signal: AbortSignal): Promise<Socket> {
  const guard = (socket: Socket): void => {
    // The user of the socket gets its errors, too.
    socket
      .on("error", () => undefined)
      .once(
        "close",
        onAbort(signal, () => socket.destroy()),
      );
  };
  if (address.kind === "unix" || proxyFor(address, process.env) === undefined) {
    const socket = connect(placeOf(address));
    guard(socket);
    await once(socket, "connect", { signal });
    return socket;
  }
  const route = new Route({ ...address, isSecure: false }, {});
  let failure: unknown;
  for (const place of await abortable(route.places(), signal)) {
    try {
      return await route.open(place, guard);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** Returns the timeline that the member claims for itself. etcd has none. */
export function timelineIn(metrics: Metrics | undefined): string | undefined {
  const id = metrics?.series("etcd_server_id")[0]?.labels["server_id"];
  return metrics?.series("quorate_history_revision").find(({ labels }) => labels["member"] === id)?.labels["history"];
}
