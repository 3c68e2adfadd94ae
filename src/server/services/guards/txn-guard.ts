import type { TxnRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { errors } from "../../../api/errors.ts";
import type { AnyHandler, CallContext, UnaryHandler } from "../../../api/rpc.ts";
import { txnSize, txnTooLarge } from "../../../api/txn-size.ts";

/** The limits on the number of requests are enough for transactions up to this size, so large ones cannot lock them out. */
const SMALL_SIZE = 8;
/** Callers without a valid login have a share of their own while they wait for their refusal. */
const STRANGERS_PART = 1 / 8;

/** Limits the operations of all running transactions. They take far more memory than the bytes that the transport has counted. */
export function guardTxnSize(
  handlers: readonly AnyHandler[],
  limit: number,
  lacksLogin: (call: CallContext) => boolean,
): AnyHandler[] {
  const users = { held: 0, limit };
  const strangers = { held: 0, limit: limit * STRANGERS_PART };
  const guarded =
    ({ handle }: UnaryHandler): UnaryHandler["handle"] =>
    (request: TxnRequest, context, reply) => {
      const size = txnSize(request);
      if (size <= SMALL_SIZE) return handle(request, context, reply);
      if (size > limit) throw txnTooLarge(limit);
      const share = lacksLogin(context) ? strangers : users;
      if (share.held + size > share.limit) throw errors.tooManyRequests;
      handle(request, context, {
        succeed(response) {
          share.held -= size;
          reply.succeed(response);
        },
        fail(error) {
          share.held -= size;
          reply.fail(error);
        },
      });
      // A handler that throws does not reply.
      share.held += size;
    };
  return handlers.map((handler) =>
    handler.kind === "unary" && handler.rpc.path === rpcs.KVTxn.path
      ? { ...handler, handle: guarded(handler) }
      : handler,
  );
}
