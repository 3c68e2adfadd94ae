import { once } from "node:events";
import { constants, createServer, type ServerHttp2Session } from "node:http2";
import type { ApiError } from "../../src/api/errors.ts";
import { freePort } from "../support/ports.ts";

/** "answer" is an empty response. "refuseStream" is HTTP/2's REFUSED_STREAM. */
export type Reaction =
  | "answer"
  | "silence"
  | "disconnect"
  | "refuseStream"
  | (Pick<ApiError, "code" | "message"> & { readonly trailers?: Record<string, string> });

export interface ScriptedMember extends AsyncDisposable {
  readonly port: number;
  readonly address: string;
  /** The number of calls that have arrived. */
  readonly calls: number;
}

/** A gRPC server for failures that a real member cannot produce on demand. `react` gets the number of earlier calls. */
export async function scriptedMember(react: (earlier: number, path: string) => Reaction): Promise<ScriptedMember> {
  const sessions: ServerHttp2Session[] = [];
  let calls = 0;
  const server = createServer();
  server.on("session", (session) => sessions.push(session));
  server.on("stream", (stream, headers) => {
    const reaction = react(calls++, headers[":path"] ?? "");
    const head = { ":status": 200, "content-type": "application/grpc" };
    // Node reports a reset as an error, also one that this server has sent.
    stream.on("error", () => undefined).resume();
    if (reaction === "silence") return;
    if (reaction === "disconnect") stream.session?.destroy();
    else if (reaction === "refuseStream") stream.close(constants.NGHTTP2_REFUSED_STREAM);
    else if (reaction === "answer") {
      stream.respond(head, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 })).end(Buffer.alloc(5));
    } else {
      const { code, message, trailers } = reaction;
      stream.respond({ ...head, "grpc-status": code, "grpc-message": message, ...trailers }, { endStream: true });
    }
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  return {
    port,
    address: `127.0.0.1:${port}`,
    get calls() {
      return calls;
    },
    async [Symbol.asyncDispose]() {
      for (const session of sessions) session.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
