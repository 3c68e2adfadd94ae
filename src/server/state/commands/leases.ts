import {
  LeaseCheckpointResponse,
  LeaseGrantResponse,
  LeaseRevokeResponse,
  ResponseHeader,
} from "../../../../proto/generated/etcdserverpb.ts";
import { fail } from "../../../../raft/assert.ts";
import { errors } from "../../../api/errors.ts";
import { leaseAccess } from "../auth/access.ts";
import { type CommandDefinitions, done, failed } from "../command.ts";
import { LEASE_HEAP_BYTES } from "../lessor.ts";
import type { LeaseFact } from "../machine.ts";

/** The quota counts this many bytes for each lease, as etcd does. */
const LEASE_QUOTA_BYTES = 64;

export const leaseCommands = {
  leaseGrant: {
    apply({ mvcc, lessor }, { ID: id, TTL }, wanted) {
      const refusal = lessor.refusal(id, TTL);
      if (refusal !== undefined) return failed(refusal);
      const { ttlSeconds } = lessor.grant(id, TTL);
      const header = ResponseHeader.create({ revision: mvcc.currentRevision });
      const response = LeaseGrantResponse.create({ header, ID: id, TTL: ttlSeconds });
      return { ...done(response, wanted), leases: [{ kind: "granted", id, ttlSeconds }] };
    },
    isRefusedWhenCorrupt: true,
    cost: { quotaBytes: () => LEASE_QUOTA_BYTES, heapBytes: () => LEASE_HEAP_BYTES },
  },

  // Deletes all keys of the lease in one revision, in the order of the keys.
  leaseRevoke: {
    *apply({ mvcc, lessor, meter }, { ID: id }, wanted) {
      const lease = lessor.get(id);
      if (lease === undefined) return failed(errors.leaseNotFound);
      mvcc.beginChange();
      for (const key of lease.keys) {
        if (meter.isSpent) yield;
        const deleted = mvcc.deleteRange(key, "");
        if (deleted.length !== 1) fail(`lease ${id} held the key ${JSON.stringify(key)}, which is not there`);
        lessor.detach(key);
        meter.changed(key.length);
      }
      lessor.remove(id);
      const { events } = mvcc.endChange();
      const header = ResponseHeader.create({ revision: mvcc.currentRevision });
      return { ...done(LeaseRevokeResponse.create({ header }), wanted), events, leases: [{ kind: "revoked", id }] };
    },
    // A lease without keys needs no permission here. The member that received the request has checked that a user asks.
    accesses: ({ lessor }, { ID }) => [leaseAccess(lessor, "writeAttached", ID)],
    isRefusedWhenCorrupt: true,
  },

  // Skips leases that no longer exist.
  leaseCheckpoint: {
    isRoutine: true,
    apply({ mvcc, lessor, cluster }, { checkpoints }, wanted) {
      const persist = cluster.isAtLeast(3, 6);
      const leases: LeaseFact[] = [];
      for (const { ID: id, remainingTTL: remainingSeconds } of checkpoints) {
        if (!lessor.checkpoint(id, remainingSeconds, persist)) continue;
        leases.push({ kind: "checkpointed", id, remainingSeconds });
      }
      const header = ResponseHeader.create({ revision: mvcc.currentRevision });
      return { ...done(LeaseCheckpointResponse.create({ header }), wanted), leases };
    },
    isRefusedWhenCorrupt: false,
  },
} satisfies Partial<CommandDefinitions>;
