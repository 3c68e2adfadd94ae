import { type Codec, EMPTY } from "../../../proto/codec.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { ApiError, type Code, errors, Refusal } from "../../api/errors.ts";
import {
  type AnyHandler,
  type CallContext,
  EncodedResponse,
  type Reply,
  type RequestReceiver,
  type ResponseStream,
  type Rpc,
  replying,
  stream,
} from "../../api/rpc.ts";
import type { Env } from "../../platform/env.ts";
import { IntegerTable } from "../../platform/integer-table.ts";
import { identityText } from "./identity.ts";
import { FrameKind, type Link } from "./link.ts";

/** Before the request of a call: the number of its method, its identity, and the time until its deadline. */
export const CALL_HEAD_BYTES = 12;
/** The time of a call without a deadline. */
export const NO_DEADLINE = -1;
/** Of a call without a request, because it is a streaming call. */
export const NO_REQUEST = 0x80_00;
/** The identities that the member remembers. The oldest one is replaced. */
const IDENTITIES = 1 << 13;
/** Longer texts are sent with each call, under the number 0. Otherwise clients could fill the memory with them. */
const REMEMBERED_CHARACTERS = 1 << 10;
/** The member learns of sent responses after this many bytes. It is less than any stream may have on its way. */
const REPORTED_BYTES = 4 << 10;
/** If the member has not taken this many bytes, it hangs, and the process refuses requests. */
const UNTAKEN_BYTES = 256 << 20;

/** Messages that are passed on as they are. */
const raw: Codec<Buffer> = {
  create: () => EMPTY,
  size: (message) => message.length,
  write: (message, out, at) => at + message.copy(out, at),
  read: (reader, end) => reader.rest(end),
};

/** A call that the member has not ended yet. */
interface Forwarded {
  response(bytes: Buffer): void;
  failed(error: ApiError): void;
  ended(): void;
}

/**
 * Handlers that pass all calls to the member. They run in a gRPC process, which decodes HTTP/2 and leaves the messages as
 * they are.
 */
export class Forwarding {
  readonly handlers: readonly AnyHandler[];
  readonly #link: Link;
  readonly #env: Env;
  readonly #calls = new IntegerTable<Forwarded>();
  readonly #identities = new Map<string, number>();
  #lastIdentity = 0;
  #lastId = 0;
  /** The parts of large responses that have arrived, by the id of the call. */
  readonly #pieces = new Map<number, Buffer[]>();

  /** `paths`: the methods of the member. Their places in the list are their numbers. */
  constructor(link: Link, env: Env, paths: readonly string[]) {
    this.#link = link;
    this.#env = env;
    const known = new Map<string, Rpc<unknown, unknown>>(Object.values(rpcs).map((rpc) => [rpc.path, rpc as never]));
    this.handlers = paths.map((path, method) => this.#handlerOf(known.get(path) as Rpc<unknown, unknown>, method));
  }

  /** Receives a frame of the member. */
  received(kind: number, id: number, buffer: Buffer, start: number, end: number): void {
    const call = this.#calls.get(id);
    // The client has gone in the meantime.
    if (call === undefined) return;
    switch (kind) {
      case FrameKind.piece: {
        const pieces = this.#pieces.get(id);
        if (pieces === undefined) this.#pieces.set(id, [buffer.subarray(start, end)]);
        else pieces.push(buffer.subarray(start, end));
        return;
      }
      case FrameKind.response:
        call.response(buffer.subarray(start, end));
        return;
      case FrameKind.refused:
        call.failed(new Refusal(buffer[start] as Code, buffer.toString("utf8", start + 1, end)));
        return;
      case FrameKind.failed:
        call.failed(new ApiError(buffer[start] as Code, buffer.toString("utf8", start + 1, end)));
        return;
      case FrameKind.ended:
        call.ended();
        return;
      default:
        throw new Error(`the member sent a frame of the unknown kind ${kind}`);
    }
  }

  #handlerOf(rpc: Rpc<unknown, unknown>, method: number): AnyHandler {
    const passed = { ...rpc, request: raw, response: raw };
    return rpc.stream === "unary"
      ? replying(passed, (request, context, reply) => this.#call(method, request, context, reply))
      : stream(passed, (responses, context) => this.#open(method, responses, context));
  }

  #call(method: number, request: Buffer, context: CallContext, reply: Reply<Buffer>): void {
    if (this.#isStuck) throw errors.tooManyRequests;
    const id = this.#begin(method, request, context, {
      response: (bytes) => {
        const pieces = this.#over(id);
        if (pieces === undefined) reply.succeed(bytes);
        else reply.succeed(new EncodedResponse(bytes.length === 0 ? pieces : [...pieces, bytes]));
      },
      failed: (error) => {
        this.#over(id);
        reply.fail(error);
      },
      ended: () => undefined,
    });
    context.onAborted = (reason) => this.#aborted(id, reason.code);
  }

  #open(method: number, responses: ResponseStream<Buffer>, context: CallContext): RequestReceiver<Buffer> {
    let unreported = 0;
    let isOver = false;
    const report = (): void => {
      const at = this.#link.frame(FrameKind.sent, id, 4);
      this.#link.buffer.writeUInt32LE(unreported, at);
      unreported = 0;
    };
    const end = (error?: ApiError): void => {
      isOver = true;
      this.#over(id);
      responses.end(error);
    };
    if (this.#isStuck) throw errors.tooManyRequests;
    const id = this.#begin(method, undefined, context, {
      response: (bytes) => {
        responses.send(bytes);
        unreported += bytes.length;
        if (unreported >= REPORTED_BYTES && responses.writable && !isOver) report();
      },
      failed: end,
      ended: end,
    });
    context.onAborted = (reason) => this.#aborted(id, reason.code);
    return {
      request: (message) => {
        if (this.#isStuck) throw errors.tooManyRequests;
        this.#link.send(FrameKind.request, id, message);
      },
      halfClosed: () => void this.#link.frame(FrameKind.halfClosed, id, 0),
      drained: () => {
        if (unreported > 0) report();
      },
      closed: () => {
        isOver = true;
      },
    };
  }

  get #isStuck(): boolean {
    return this.#link.unsentBytes > UNTAKEN_BYTES;
  }

  /** Tells the member of a new call, and returns its id. */
  #begin(method: number, request: Buffer | undefined, context: CallContext, call: Forwarded): number {
    const link = this.#link;
    const identity = this.#identityOf(context);
    const id = this.#nextId();
    this.#calls.set(id, call);
    const at = link.frame(FrameKind.call, id, CALL_HEAD_BYTES + (request?.length ?? 0));
    const { buffer } = link;
    buffer.writeUInt16LE(request === undefined ? method | NO_REQUEST : method, at);
    buffer.writeUInt16LE(identity, at + 2);
    buffer.writeDoubleLE(context.deadline === undefined ? NO_DEADLINE : context.deadline - this.#env.now(), at + 4);
    request?.copy(buffer, at + CALL_HEAD_BYTES);
    return id;
  }

  /** An id that no open call has. Some streams stay open while billions of calls come and go. */
  #nextId(): number {
    do this.#lastId = (this.#lastId + 1) | 0;
    while (this.#calls.get(this.#lastId) !== undefined);
    return this.#lastId;
  }

  #identityOf(context: CallContext): number {
    const text = identityText(context);
    if (text.length > REMEMBERED_CHARACTERS) {
      this.#link.send(FrameKind.identity, 0, Buffer.from(text));
      return 0;
    }
    const known = this.#identities.get(text);
    if (known !== undefined) return known;
    let number = this.#lastIdentity + 1;
    if (number >= IDENTITIES) {
      const [[oldest, replaced]] = this.#identities as unknown as [[string, number]];
      this.#identities.delete(oldest);
      number = replaced;
    } else this.#lastIdentity = number;
    this.#identities.set(text, number);
    this.#link.send(FrameKind.identity, number, Buffer.from(text));
    return number;
  }

  /** Forgets a call, and returns the parts of its response that had arrived. */
  #over(id: number): Buffer[] | undefined {
    this.#calls.delete(id);
    if (this.#pieces.size === 0) return undefined;
    const pieces = this.#pieces.get(id);
    this.#pieces.delete(id);
    return pieces;
  }

  #aborted(id: number, code: Code): void {
    if (this.#calls.get(id) === undefined) return;
    this.#over(id);
    const at = this.#link.frame(FrameKind.aborted, id, 1);
    this.#link.buffer[at] = code;
  }
}
