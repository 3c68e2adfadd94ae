import type { Logger } from "../../../../platform/logging/log.ts";
import { answerPlain, type PlainAnswer, type PlainHandler, TOO_MUCH_HELD } from "../plain-http.ts";
import type { ClientAccount } from "./client-account.ts";
import type { PlainHead } from "./request-head.ts";
import { type Http2Stream, IGNORE_STREAM, type StreamReceiver } from "./stream.ts";

/** Serves a request to one of the plain HTTP endpoints. Its body is ignored. */
export function servePlain(
  stream: Http2Stream,
  { request, fieldBytes }: PlainHead,
  client: ClientAccount,
  handle: PlainHandler,
  logger: Logger,
): StreamReceiver {
  const gone = new AbortController();
  const serve = async (): Promise<void> => {
    const answer = await answerPlain(handle, request, gone.signal, logger);
    // The handler keeps the request in memory until now, even if the client has disconnected.
    client.release(fieldBytes);
    sendPlain(stream, answer, request.method);
  };
  return {
    ...IGNORE_STREAM,
    opened() {
      if (client.hold(fieldBytes)) serve().catch((thrown: unknown) => client.broken(thrown));
      else sendPlain(stream, TOO_MUCH_HELD, request.method);
    },
    gone: () => gone.abort(),
  };
}

export function sendPlain(stream: Http2Stream, { status, headers, body }: PlainAnswer, method: string): void {
  if (stream.isOver) return;
  const bytes = typeof body === "string" ? Buffer.from(body) : body;
  stream.beginPlain(status, { ...headers, "content-length": String(bytes.length) });
  if (method !== "HEAD" && bytes.length > 0) stream.queue(bytes);
  stream.finishPlain();
}
