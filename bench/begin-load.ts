/** Starts the load of a workload by its name. */
import { encode } from "../proto/codec.ts";
import { RangeRequest } from "../proto/generated/etcdserverpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { startBigRange } from "./big-range-load.ts";
import { startBulk } from "./bulk-load.ts";
import { call } from "./call.ts";
import { fill, startLoop } from "./closed-loop.ts";
import type { Connection } from "./connection.ts";
import { startKeepAlive } from "./keep-alive-load.ts";
import { fillObjects, startKubernetes } from "./kubernetes-load.ts";
import { type ClientKind, type Lane, openLane, openRaw } from "./lane.ts";
import type { Load } from "./load.ts";
import { questionsOf } from "./questions.ts";
import { keyOf } from "./values.ts";
import { startWatch } from "./watch-load.ts";
import type { Shape } from "./workloads.ts";

export interface Order {
  readonly shape: Shape;
  /** host:port. Connections use them in turn. */
  readonly endpoints: readonly string[];
  readonly client: ClientKind;
  readonly valueBytes: number;
  /** Single calls choose from this number of keys, which are put before. */
  readonly callKeys: number;
  readonly isFilled?: boolean;
  /** The calls are those of the user with this token. */
  readonly token?: string | undefined;
}

const FILL_CONNECTIONS = 10;
const BULK_CONNECTIONS = 10;

export interface Running {
  readonly load: Load;
  readonly close: () => void;
}

export async function openAll<T>(
  count: number,
  { endpoints, token }: Order,
  open: (endpoint: string, token?: string) => Promise<T>,
): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => open(endpoints[i % endpoints.length] as string, token)));
}

export function closeAll(lanes: readonly Lane[]): void {
  for (const lane of lanes) lane.close();
}

async function fillFirst(order: Order, keys: number): Promise<void> {
  if (order.isFilled) return;
  const lanes = await openAll(FILL_CONNECTIONS, order, openRaw);
  try {
    await fill(lanes, keys, order.valueBytes);
    // A follower may still lack the last keys, and serializable reads would miss them. A linearizable one waits for them.
    const read = encode(RangeRequest, RangeRequest.create({ key: keyOf(0) }));
    await Promise.all(lanes.map((lane) => call(lane, rpcs.KVRange.path, read)));
  } finally {
    closeAll(lanes);
  }
}

/** Resolves when the load runs. */
export async function beginLoad(order: Order): Promise<Running> {
  const { shape, client, valueBytes, callKeys } = order;
  switch (shape.kind) {
    case "calls": {
      const { calls: kind, connections, clientsPerConnection, serializable = false, pauseMs = 0 } = shape;
      await fillFirst(order, callKeys);
      const lanes = await openAll(connections, order, (endpoint, token) => openLane(client, endpoint, token));
      const ask = questionsOf({ kind, keys: callKeys, valueBytes, serializable }, callKeys);
      const load = startLoop({ lanes, clientsPerLane: clientsPerConnection, ask, pauseMs });
      return { load, close: () => closeAll(lanes) };
    }
    case "watch": {
      const all = await openAll(shape.connections + 1, order, openRaw);
      const [putter, ...connections] = all as [Connection, ...Connection[]];
      const { watchers, putsAtATime } = shape;
      const load = await startWatch({ connections, putter, watchers, putsAtATime, valueBytes });
      return { load, close: () => closeAll(all) };
    }
    case "keep-alive": {
      const connections = await openAll(shape.connections, order, openRaw);
      const load = await startKeepAlive(connections, shape.streamsPerConnection);
      return { load, close: () => closeAll(connections) };
    }
    case "big-range": {
      const objects = { ...shape, valueBytes: shape.valueBytes ?? valueBytes };
      await fillFirst({ ...order, valueBytes: objects.valueBytes }, shape.keys);
      const [big, other] = (await openAll(2, order, openRaw)) as [Connection, Connection];
      return { load: startBigRange(big, other, objects), close: () => closeAll([big, other]) };
    }
    case "bulk": {
      const all = await openAll(BULK_CONNECTIONS + 1, order, openRaw);
      const [other, ...connections] = all as [Connection, Connection, ...Connection[]];
      const load = await startBulk({ ...shape, connections, other, valueBytes });
      return { load, close: () => closeAll(all) };
    }
    case "kubernetes": {
      const { pods, leases, connections, clientsPerConnection } = shape;
      const lanes = await openAll(connections, order, (endpoint, token) => openLane(client, endpoint, token));
      if (!order.isFilled) await fillObjects(lanes, pods, leases);
      const [watcher, lister] = (await openAll(2, order, openRaw)) as [Connection, Connection];
      const load = await startKubernetes({ lanes, clientsPerLane: clientsPerConnection, watcher, lister });
      return { load, close: () => closeAll([...lanes, watcher, lister]) };
    }
    case "fill":
      throw new Error("a fill has an end, and is no load");
  }
}
