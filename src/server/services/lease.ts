import { rpcs } from "../../../proto/generated/services.ts";
import { errors } from "../../api/errors.ts";
import { type AnyHandler, type CallContext, replying, unary } from "../../api/rpc.ts";
import { Job } from "../../platform/scheduling/job.ts";
import type { Server } from "../member/server.ts";
import { seekerOf } from "../state/sorted-keys.ts";
import { keepAliveHandler } from "./leases/keep-alive.ts";
import { checkKeys, checkLease, currentHeader } from "./leases/lease-checks.ts";
import { ListMemory, withItems } from "./leases/long-lists.ts";
import type { ServiceOptions } from "./options.ts";

/** The longest time-to-live that a client may request (L-1), about 285 years. */
const MAX_TTL_SECONDS = 9_000_000_000;

export function leaseService(server: Server, options: ServiceOptions): AnyHandler[] {
  const { leases } = server.state;
  const lists = new ListMemory();
  const jobOf = (context: CallContext): Job => new Job(options.env.scheduler.lanes.reads, context);
  return [
    // `server.submit` replies with the response message of the method.
    replying(rpcs.LeaseLeaseGrant, (request, context, reply) => {
      if (request.TTL > MAX_TTL_SECONDS) throw errors.leaseTtlTooLarge;
      const ID = request.ID === 0n ? server.nextLeaseId() : request.ID;
      server.submit({ leaseGrant: { TTL: Math.max(request.TTL, options.minTtlSeconds), ID } }, context, reply);
    }),

    replying(rpcs.LeaseLeaseRevoke, ({ ID }, context, reply) => server.submit({ leaseRevoke: { ID } }, context, reply)),

    keepAliveHandler(server, options),

    unary(rpcs.LeaseLeaseTimeToLive, async ({ ID, keys: withKeys }, context) => {
      if (withKeys) checkLease(server, context, "readAttached", ID);
      const expected = withKeys ? (leases.get(ID)?.keys.size ?? 0) : 0;
      return await lists.build(expected, jobOf(context), async (job) => {
        const lease = await server.leaseTimeToLive(ID, withKeys, context);
        // The leader may know of keys that this member has not applied yet.
        if (lease !== undefined) checkKeys(server, context, { kind: "readAttached", keys: seekerOf(lease.keys) });
        const header = currentHeader(server);
        if (lease === undefined) return { header, ID, TTL: -1, grantedTTL: 0, keys: [] };
        const head = { header, ID, TTL: lease.remainingSeconds, grantedTTL: lease.grantedSeconds };
        return await withItems(rpcs.LeaseLeaseTimeToLive.response, head, lease.keys, (keys) => ({ keys }), job);
      });
    }),

    unary(rpcs.LeaseLeaseLeases, (_request, context) =>
      lists.build(leases.size, jobOf(context), async (job) => {
        const header = currentHeader(server);
        const ids = await job.run((meter) => server.leaseIds(meter));
        const checked = (some: readonly bigint[]) => {
          for (const id of some) checkLease(server, context, "readAttached", id);
          return { leases: some.map((ID) => ({ ID })) };
        };
        return await withItems(rpcs.LeaseLeaseLeases.response, { header }, ids, checked, job);
      }),
    ),
  ];
}
