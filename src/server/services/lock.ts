import { DeleteRangeRequest, type DeleteRangeResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { errors } from "../../api/errors.ts";
import type { AnyHandler } from "../../api/rpc.ts";
import type { Server } from "../member/server.ts";
import { KeyQueue, type QueueOptions, queueDeps } from "./locks/key-queue.ts";
import { recipe } from "./locks/recipe.ts";

const NO_VALUE = new Uint8Array();

/** Locks as a service, for clients that only use HTTP. The holder is the first in the queue of the lock's name. */
export function lockService(server: Server, options: QueueOptions): AnyHandler[] {
  const deps = queueDeps(server, options);
  return [
    recipe(rpcs.LockLock, async ({ name, lease }, context) => {
      const queue = new KeyQueue(deps, name, context);
      const candidate = await queue.enter(lease, NO_VALUE);
      return { header: await queue.awaitTurn(candidate), key: candidate.key };
    }),

    recipe(rpcs.LockUnlock, async ({ key }, context) => {
      if (key === "") throw errors.emptyKey;
      const deleteRange = DeleteRangeRequest.create({ key });
      const { header } = (await server.propose({ deleteRange }, context)) as DeleteRangeResponse;
      return { header };
    }),
  ];
}
