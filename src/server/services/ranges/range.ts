import type { RangeRequest, RangeResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { limitsOf, withLimits } from "../../../api/call-limits.ts";
import { errors } from "../../../api/errors.ts";
import { type CallContext, type EncodedResponse, type Reply, settle } from "../../../api/rpc.ts";
import type { Waiter } from "../../../api/waiter.ts";
import type { Server } from "../../member/server.ts";
import { rangeAccess } from "../../state/auth/access.ts";
import { selectRange } from "../../state/range.ts";
import type { ServiceOptions } from "../options.ts";
import type { SlicedReader } from "./sliced-reader.ts";

/** A compaction waits for a large response that is sent in parts. A call that is older than this fails instead. */
const COMPACTION_WAITS_MS = 60_000;

/** Reads a range from the state of this member. Throws an ApiError if the request is refused. */
export type ReadRange = (
  request: RangeRequest,
  context: CallContext,
) => RangeResponse | Promise<RangeResponse | EncodedResponse>;

export function createReadRange(server: Server, reader: SlicedReader, { env }: ServiceOptions): ReadRange {
  const { mvcc } = server.state;
  return (request, context) => {
    const access = rangeAccess(request);
    server.access.check(context, access);
    const selection = selectRange(mvcc, request);
    if (selection.kind === "error") throw selection.error;
    const header = server.header(mvcc.currentRevision);
    const result = reader.selectNow(selection);
    const now = result && reader.readNow({ request, result }, header, context);
    if (now !== undefined) return now;
    const sendPart = context.sendPart?.bind(context);
    const overdueAt = env.now() + COMPACTION_WAITS_MS;
    const send =
      sendPart &&
      ((part: Buffer, totalBytes: number): Promise<void> => {
        if (selection.revision < mvcc.compactRevision && env.now() > overdueAt) throw errors.compacted;
        server.access.check(context, access);
        return withLimits(env, sendPart(part, totalBytes), limitsOf(context.signal, env.now() + COMPACTION_WAITS_MS));
      });
    return reader.readRange({ selection, header, context, send }, result).then((response) => {
      // Permissions may have changed while the values were read.
      server.access.check(context, access);
      return response;
    });
  };
}

/** Reads a range when the read barrier has succeeded. Needs no promise if the response is ready at once. */
export class LinearizableRange implements Waiter<void> {
  readonly #read: ReadRange;
  readonly #request: RangeRequest;
  readonly #context: CallContext;
  readonly #reply: Reply<RangeResponse>;

  constructor(read: ReadRange, request: RangeRequest, context: CallContext, reply: Reply<RangeResponse>) {
    this.#read = read;
    this.#request = request;
    this.#context = context;
    this.#reply = reply;
  }

  succeed(): void {
    try {
      const response = this.#read(this.#request, this.#context);
      if (response instanceof Promise) settle(response, this.#reply);
      else this.#reply.succeed(response);
    } catch (thrown) {
      this.#reply.fail(thrown);
    }
  }

  fail(thrown: unknown): void {
    this.#reply.fail(thrown);
  }
}
