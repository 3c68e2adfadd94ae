import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { Socket } from "node:net";

type Start = () => void;

/**
 * Serves the requests of a connection one at a time.
 *
 * HTTP/1 clients may send further requests before they have received a response. Node calls the handler for each at
 * once, so one connection could have any number of running requests. Here they wait, and the server stops reading from
 * the connection. Requests that arrived in the same read wait, too. A connection with more than `maxWaiting` of them is
 * closed. No known client sends even two.
 */
export function oneAtATime(maxWaiting: number, serve: RequestListener): RequestListener {
  /** The connections with a running request, and the requests that wait for it. */
  const busy = new WeakMap<Socket, Start[]>();

  function begin(socket: Socket, start: Start, response: ServerResponse): void {
    response.once("close", () => {
      const waiting = busy.get(socket) ?? [];
      const next = socket.destroyed ? undefined : waiting.shift();
      if (next !== undefined) {
        next();
        return;
      }
      busy.delete(socket);
      if (socket.isPaused()) socket.resume();
    });
    start();
  }

  return (request: IncomingMessage, response: ServerResponse) => {
    const { socket } = request;
    // The connection was closed because of too many requests, and this one arrived in the same read.
    if (socket.destroyed) return;
    const start = (): void => serve(request, response);
    const waiting = busy.get(socket);
    if (waiting === undefined) {
      busy.set(socket, []);
      begin(socket, start, response);
    } else if (waiting.length === maxWaiting) {
      socket.destroy();
    } else {
      socket.pause();
      waiting.push(() => begin(socket, start, response));
    }
  };
}
