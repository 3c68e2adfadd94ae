import type { Socket } from "node:net";
import { clearInterval, setInterval } from "../platform/timers.ts";

interface Session {
  /** It opens no more streams, as after a GOAWAY. */
  readonly closed: boolean;
  readonly destroyed: boolean;
  ping(done: (error: Error | null) => void): boolean;
}

const CHECKS_PER_TIMEOUT = 10;

/**
 * Makes any byte that arrives count as the answer to a ping. grpc-js waits for the acknowledgement, which on a slow link is
 * behind seconds of data. `carrier` is the socket of its HTTP/2 session, and `tcp` the same one or the one below TLS.
 *
 * After a GOAWAY, Node refuses to send pings, and grpc-js would fail the calls that a stopping member is about to answer.
 * Then the bytes since the last answer count, which gives these calls at least one more interval.
 *
 * grpc-js does not expose the session, but Node keeps it in the socket, under a key that is not documented.
 * Without that, only acknowledgements count.
 */
export function countBytesAsSignsOfLife(carrier: Socket, tcp: Socket, timeoutMs: number): void {
  const session = Reflect.ownKeys(carrier)
    .map((key): Partial<Session> | null | undefined => Reflect.get(carrier, key))
    .find((value): value is Session => typeof value?.ping === "function");
  if (session === undefined) return;
  const send = session.ping.bind(session);
  let isUnacknowledged = false;
  let answer: ((error: Error | null) => void) | undefined;
  let readAtAnswer = 0;
  session.ping = (done) => {
    if (!session.closed) {
      // Node limits the number of unacknowledged pings.
      isUnacknowledged ||= send((error) => {
        isUnacknowledged = false;
        answer?.(error);
      });
      if (!isUnacknowledged) return false;
    }
    const before = session.closed ? readAtAnswer : tcp.bytesRead;
    const check = (): void => {
      if (session.destroyed) answer?.(new Error("the connection has ended"));
      else if (tcp.bytesRead > before) answer?.(null);
    };
    const checks = setInterval(check, timeoutMs / CHECKS_PER_TIMEOUT).unref();
    answer = (error) => {
      answer = undefined;
      readAtAnswer = tcp.bytesRead;
      clearInterval(checks);
      done(error);
    };
    return true;
  };
}
