/** Requests at fixed rates, which do not depend on the speed of the store. */
import assert from "node:assert/strict";
import {
  Compare,
  CompareCompareTarget,
  PutRequest,
  WatchCreateRequest,
  type WatchResponse,
} from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient } from "../../test/support/client.ts";
import type { Cluster } from "../../test/support/cluster.ts";

/** `step` gets the number of the call, and the client of the member whose turn it is. */
export interface Activity {
  readonly perSecond: number;
  step(n: number, client: ApiClient): Promise<unknown>;
}

export type Workload = (cluster: Cluster) => Promise<readonly Activity[]>;

const SMALL = Buffer.alloc(200, "s");
const OBJECT = Buffer.alloc(2_000, "o");
const OBJECTS = 200;
const KINDS = 20;
/** The events of so many updates may be on their way. */
const LATE_UPDATES = 50;

const objectKey = (n: number): string => `/registry/kind-${n % KINDS}/${n % OBJECTS}`;
const kindRange = (n: number) => ({ key: `/registry/kind-${n % KINDS}/`, rangeEnd: `/registry/kind-${n % KINDS}0` });

async function putIf(client: ApiClient, modRevision: number, put: Partial<PutRequest> & { readonly key: string }) {
  const targetUnion = { kind: "modRevision" as const, value: modRevision };
  const { succeeded } = await client.unary(rpcs.KVTxn, {
    compare: [Compare.create({ key: put.key, target: CompareCompareTarget.MOD, targetUnion })],
    success: [{ request: { kind: "requestPut", value: PutRequest.create(put) } }],
  });
  assert(succeeded, `${put.key} was not written`);
}

/** An API server at each member watches all kinds, updates objects, writes events with a lease, reads, and checks the health. */
const kubernetes: Workload = async (cluster) => {
  await Promise.all(
    Array.from({ length: OBJECTS }, (_, n) => putIf(cluster.client(), 0, { key: objectKey(n), value: OBJECT })),
  );
  let [updates, events] = [0, 0];
  for (const client of cluster.clients) {
    // The stream fails when the cluster is destroyed.
    const watch = client.watch().on("error", () => undefined);
    for (let n = 0; n < KINDS; n++) {
      const value = WatchCreateRequest.create({ ...kindRange(n), prevKv: true });
      watch.write({ requestUnion: { kind: "createRequest", value } });
    }
    watch.on("data", (response: WatchResponse) => {
      events += response.events.length;
    });
  }
  const { ID: lease } = await cluster.client().unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 });
  const update = async (n: number, client: ApiClient) => {
    const key = objectKey(n);
    await putIf(client, (await client.get(key))?.modRevision ?? 0, { key, value: OBJECT });
    assert(events >= cluster.members.length * (++updates - LATE_UPDATES), "the watches miss events");
  };
  return [
    { perSecond: 10, step: update },
    { perSecond: 2, step: (n, client) => putIf(client, 0, { key: `/registry/events/${n}`, value: SMALL, lease }) },
    { perSecond: 20, step: (n, client) => client.get(objectKey(7 * n)) },
    { perSecond: 2, step: (n, client) => client.range({ ...kindRange(n), limit: 500 }) },
    { perSecond: 2, step: (n, client) => client.range({ ...kindRange(n), countOnly: true }) },
    { perSecond: 1, step: (_, client) => client.status() },
  ];
};

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  puts: async () => [
    { perSecond: 40, step: (n, client) => client.unary(rpcs.KVPut, { key: objectKey(n), value: SMALL }) },
  ],
  kubernetes,
};
