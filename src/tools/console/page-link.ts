/** Runs the requests of one page. */
import { once } from "node:events";
import * as v from "valibot";
import type { WebSocket } from "ws";
import { isRequestError, messageOf } from "../cli/failure.ts";
import type { Downloads } from "./downloads.ts";
import { type CommandMessage, type Failure, HEARTBEAT_MS, type PageMessage } from "./messages.ts";
import type { OpenCluster } from "./open-cluster.ts";
import { type AnyRoute, checked, integer, Refusal } from "./route.ts";
import { routes } from "./routes.ts";

const MOST_REQUESTS = 256;
/** Items that a stream may send before the page has handled one. */
const WINDOW = 4;
const WRONG_MESSAGE = 1008;

const named: ReadonlyMap<string, AnyRoute> = new Map(
  Object.entries<Readonly<Record<string, AnyRoute>>>(routes).flatMap(([subject, own]) =>
    Object.entries(own).map(([name, route]) => [`${subject}.${name}`, route]),
  ),
);

const pageMessage = v.variant("type", [
  v.object({ type: v.literal("start"), id: integer(), cluster: v.string(), route: v.string(), request: v.unknown() }),
  v.object({ type: v.picklist(["next", "cancel"]), id: integer() }),
]);

class Running extends EventTarget {
  readonly canceled = new AbortController();
  unhandled = 0;
}

export function servePage(socket: WebSocket, clusters: readonly OpenCluster[], downloads: Downloads): void {
  const requests = new Map<number, Running>();
  const send = (message: CommandMessage): void => socket.send(JSON.stringify(message));

  async function resultOf(start: PageMessage & { type: "start" }, running: Running): Promise<unknown> {
    const { signal } = running.canceled;
    const route = named.get(start.route);
    const cluster = clusters.find(({ name }) => name === start.cluster);
    if (route === undefined) throw new Refusal("wrong request: there is no such route");
    if (cluster === undefined) throw new Refusal("wrong request: no such cluster is open");
    if (requests.size > MOST_REQUESTS) throw new Refusal("too many requests are running: try again later");
    const request = start.request as never;
    if (route.kind === "call") return await route.run(cluster, request, signal);
    if (route.kind === "download") {
      const file = await route.run(cluster, request, signal);
      return await downloads.offer(file, signal, (value) => send({ type: "item", id: start.id, value }));
    }
    for await (const value of route.run(cluster, request, signal)) {
      signal.throwIfAborted();
      send({ type: "item", id: start.id, value });
      if (++running.unhandled >= WINDOW) await once(running, "next", { signal });
    }
    return undefined;
  }

  async function run(start: PageMessage & { type: "start" }): Promise<void> {
    const { id } = start;
    const running = new Running();
    requests.set(id, running);
    try {
      send({ type: "end", id, value: await resultOf(start, running) });
    } catch (error) {
      send({ type: "failure", id, failure: failureOf(error) });
    } finally {
      requests.delete(id);
      running.canceled.abort();
    }
  }

  socket.on("message", (data) => {
    let message: PageMessage;
    try {
      message = checked(pageMessage, JSON.parse(String(data)));
    } catch {
      return socket.close(WRONG_MESSAGE, "this is no message of the console's page");
    }
    const running = requests.get(message.id);
    if (message.type === "start") {
      if (running === undefined) void run(message);
      else socket.close(WRONG_MESSAGE, "a request with this id is running");
    } else if (message.type === "cancel") running?.canceled.abort();
    else if (running !== undefined) {
      running.unhandled--;
      running.dispatchEvent(new Event("next"));
    }
  });
  socket.on("error", () => socket.terminate());
  const heartbeats = setInterval(() => socket.send(""), HEARTBEAT_MS);
  socket.on("close", () => {
    clearInterval(heartbeats);
    for (const { canceled } of requests.values()) canceled.abort();
  });
}

function failureOf(error: unknown): Failure {
  if (!isRequestError(error)) return { message: messageOf(error) };
  const { message, reason, mayBeApplied, code } = error;
  return { message, reason, mayBeApplied, isUnavailable: code === "Unavailable" || code === "DeadlineExceeded" };
}
