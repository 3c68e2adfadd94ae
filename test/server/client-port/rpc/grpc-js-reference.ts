import {
  type handleBidiStreamingCall,
  type handleUnaryCall,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
} from "@grpc/grpc-js";
import { decode, encode } from "../../../../proto/codec.ts";
import { ApiError, Code } from "../../../../src/api/errors.ts";
import type { AnyHandler, CallContext, RequestReceiver, StreamHandler, UnaryHandler } from "../../../../src/api/rpc.ts";
import { answerOf } from "../../../support/answer-of.ts";

/** Serves the handlers with the server of @grpc/grpc-js, as the reference for Quorate's own server. */
export async function openGrpcJsReference(handlers: readonly AnyHandler[], maxReceiveBytes: number) {
  const server = new Server({ "grpc.max_receive_message_length": maxReceiveBytes });
  for (const handler of handlers) {
    const { path, request, response } = handler.rpc;
    server.register(
      path,
      handler.kind === "unary" ? serveUnary(handler) : serveStream(handler),
      (message: unknown) => encode(response, message),
      (bytes: Buffer) => decode(request, bytes),
      handler.kind === "unary" ? "unary" : "bidi",
    );
  }
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) resolve(bound);
      else reject(error);
    });
  });
  return { port, close: () => server.forceShutdown() };
}

function serveUnary(handler: UnaryHandler): handleUnaryCall<unknown, unknown> {
  return (call, respond) => {
    answerOf(handler, call.request, contextOf(call)).then(
      (response) => respond(null, response),
      (thrown: unknown) => respond(statusOf(thrown)),
    );
  };
}

function serveStream(handler: StreamHandler): handleBidiStreamingCall<unknown, unknown> {
  return (call) => {
    const responses = {
      send: (response: unknown) => void call.write(response),
      writable: true,
      end: (error?: Error) => void (error === undefined ? call.end() : call.emit("error", statusOf(error))),
    };
    const receiver: RequestReceiver<unknown> = handler.open(responses, contextOf(call));
    call.on("data", (message: unknown) => receiver.request(message));
    call.on("end", () => receiver.halfClosed());
    call.on("error", () => undefined);
  };
}

function statusOf(thrown: unknown): { readonly code: Code; readonly details: string } {
  return thrown instanceof ApiError
    ? { code: thrown.code, details: thrown.message }
    : { code: Code.Internal, details: String(thrown) };
}

function contextOf(call: ServerUnaryCall<unknown, unknown> | ServerDuplexStream<unknown, unknown>): CallContext {
  return {
    metadata: (name) => call.metadata.get(name)[0]?.toString(),
    aborted: false,
    signal: new AbortController().signal,
    deadline: undefined,
    peer: call.getPeer(),
  };
}
