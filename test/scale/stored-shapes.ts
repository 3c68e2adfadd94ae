/** The shapes of the replicated state. */
import { randomBytes } from "node:crypto";
import { status } from "@grpc/grpc-js";
import { encode } from "../../proto/codec.ts";
import { Compare, PutRequest } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient, ServiceError } from "../support/client.ts";
import type { MemberProcess } from "../support/cluster.ts";
import { inParallel } from "../support/harness.ts";
import { metricsOf, sumOf } from "../support/metrics.ts";
import { call, callQuickly } from "../support/quick-client/calls.ts";
import type { Connection } from "../support/quick-client/connection.ts";
import { deleteOp, PATIENCE, putOp } from "../support/requests.ts";
import {
  DELETED_KEYS,
  keyOf,
  LARGE_LEASE,
  LARGE_VALUE_BYTES,
  LONG_TTL,
  MAX_TXN_OPS,
  RECREATED_KEYS,
  USER,
} from "./contents.ts";

interface StoredShape {
  /** Adds one item. Many tiny items need `connection`, which is faster than `client`. */
  readonly add: (client: ApiClient, item: number, connection: Connection) => Promise<unknown>;
  /** The items that are added at the same time. */
  readonly parallel: number;
  /** The limit of a shape that the memory quota does not end in a reasonable time. */
  readonly most?: number;
}

export function putKeys(client: ApiClient, batch: number, lease = 0n): Promise<unknown> {
  const numbers = Array.from({ length: MAX_TXN_OPS }, (_, i) => batch * MAX_TXN_OPS + i);
  // The order of the values differs from that of the keys, so that a sort has work to do.
  const success = numbers.map((n) => putOp(keyOf(n), { value: Buffer.from(`${Math.imul(n, 0x9e3779b1)}`), lease }));
  return client.unary(rpcs.KVTxn, { success }, PATIENCE);
}

/** Creates the keys if they do not exist, and deletes them otherwise. */
const TOGGLE = {
  compare: RECREATED_KEYS.slice(0, 1).map((key) => Compare.create({ key, targetUnion: { kind: "version", value: 0 } })),
  success: RECREATED_KEYS.map((key) => putOp(key)),
  failure: RECREATED_KEYS.map((key) => deleteOp(key)),
};
const TINY_PUT = encode(PutRequest, PutRequest.create({ key: "t" }));
const BATCHES_PER_DELETE = 200;

/** The smallest entries, which a member misses while it is away. They are four hours of 40 puts a second. */
export const TINY_WRITES: StoredShape = {
  parallel: 1_000,
  most: 600_000,
  add: (_, __, connection) => call(connection, rpcs.KVPut.path, TINY_PUT),
};

export const STORED_SHAPES = {
  users: {
    parallel: 64,
    most: 20_000,
    async add(client, item) {
      const name = `user-${item}`;
      await client.unary(rpcs.AuthUserAdd, { name, options: { noPassword: true } }, PATIENCE);
      await client.unary(rpcs.AuthUserGrantRole, { user: name, role: USER }, PATIENCE);
    },
  },
  permissions: {
    parallel: 16,
    most: 10_000,
    async add(client, item) {
      // Half of the permissions are in one role, and the others in one role each. No two ranges can be merged.
      const name = item % 2 === 0 ? USER : `role-${item}`;
      if (name !== USER) {
        await client.unary(rpcs.AuthRoleAdd, { name }, PATIENCE);
        await client.unary(rpcs.AuthUserGrantRole, { user: USER, role: name }, PATIENCE);
      }
      const perm = { permType: item % 3, key: `granted/${item}/a`, rangeEnd: `granted/${item}/b` };
      await client.unary(rpcs.AuthRoleGrantPermission, { name, perm }, PATIENCE);
    },
  },
  leases: {
    parallel: 128,
    add: (client, item) => client.unary(rpcs.LeaseLeaseGrant, { ID: BigInt(1_000 + item), TTL: LONG_TTL }, PATIENCE),
  },
  recreated: { parallel: 250, most: 40_000, add: (_, __, connection) => callQuickly(connection, rpcs.KVTxn, TOGGLE) },
  /** The keys are written in no order, so the previous values of a delete are scattered over the files. */
  deleted: {
    parallel: 4,
    async add(client, item) {
      const numbers = Array.from({ length: MAX_TXN_OPS }, (_, i) => Math.imul(item * MAX_TXN_OPS + i, 0x9e3779b1));
      await client.unary(rpcs.KVTxn, { success: numbers.map((n) => putOp(DELETED_KEYS.key + n)) }, PATIENCE);
      if (item % BATCHES_PER_DELETE === 0) await client.unary(rpcs.KVDeleteRange, DELETED_KEYS, PATIENCE);
    },
  },
  keys: { parallel: 4, add: (client, item) => putKeys(client, item) },
  "large-lease": { parallel: 4, add: (client, item) => putKeys(client, item, LARGE_LEASE) },
  history: { parallel: 8, add: (client) => putKeys(client, 0) },
  /** The values cannot be compressed, and together exceed the memory of a member. */
  values: {
    parallel: 2,
    most: 200,
    add: (client, item) =>
      client.unary(rpcs.KVPut, { key: keyOf(item), value: randomBytes(LARGE_VALUE_BYTES) }, PATIENCE),
  },
} satisfies Record<string, StoredShape>;

/** Each writer adds this many items between two looks at the quota. */
const ITEMS_PER_LOOK = 8;

interface Goal {
  /** The part of the member's memory quota at which the filling ends. */
  readonly quotaShare: number;
  /** The part of `StoredShape.most`. */
  readonly size: number;
  /** The filling also ends after this time, but not before it has reached `leastShare`. */
  readonly ms: number;
  readonly leastShare: number;
}

/** A member, and two connections to it. */
export interface Writer {
  readonly member: MemberProcess;
  readonly client: ApiClient;
  readonly connection: Connection;
}

/** Returns the part of its memory quota that the member uses. */
export async function quotaShareOf(member: MemberProcess): Promise<number> {
  const metrics = await metricsOf(member);
  const share = sumOf(metrics, "quorate_state_heap_bytes") / sumOf(metrics, "quorate_state_heap_quota_bytes");
  if (!Number.isFinite(share)) throw new Error(`${member.name} reports no memory quota`);
  return share;
}

/** Adds items until the goal is reached or the member names a limit. Returns a description of the result. */
export async function fill(shape: StoredShape, { member, client, connection }: Writer, goal: Goal): Promise<string> {
  const most = Math.ceil((shape.most ?? Infinity) * goal.size);
  const end = performance.now() + goal.ms;
  let [items, share] = [0, 0];
  try {
    while (items < most && share < (performance.now() < end ? goal.quotaShare : goal.leastShare)) {
      await inParallel(shape.parallel, async () => {
        for (let i = 0; i < ITEMS_PER_LOOK && items < most; i++) await shape.add(client, items++, connection);
      });
      share = await quotaShareOf(member);
    }
  } catch (error) {
    const { code, details } = error as ServiceError;
    if (code !== status.RESOURCE_EXHAUSTED) throw error;
    return `${items} steps, until "${details}"`;
  }
  return `${items} steps, ${Math.round(100 * share)}% of the memory quota`;
}
