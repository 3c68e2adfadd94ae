/** Starts the load of a workload by its name. */

import { startBulk } from "./bulk-load.ts";
import { fill, startLoop } from "./closed-loop.ts";
import type { Connection } from "./connection.ts";
import { fillObjects, startKubernetes } from "./kubernetes-load.ts";
import { type ClientKind, type Lane, openLane, openRaw } from "./lane.ts";
import { startListKeys } from "./list-keys-load.ts";
import type { Load } from "./load.ts";
import { questionsOf } from "./questions.ts";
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
  } finally {
    closeAll(lanes);
  }
}

/** Resolves when the load runs. */
export async function beginLoad(order: Order): Promise<Running> {
  const { shape, client, valueBytes, callKeys } = order;
  switch (shape.kind) {
    case "calls": {
      const { calls: kind, connections, clientsPerConnection } = shape;
      await fillFirst(order, callKeys);
      const lanes = await openAll(connections, order, (endpoint, token) => openLane(client, endpoint, token));
      const ask = questionsOf({ kind, keys: callKeys, valueBytes }, callKeys);
      const load = startLoop({ lanes, clientsPerLane: clientsPerConnection, ask });
      return { load, close: () => closeAll(lanes) };
    }
    case "list-keys": {
      await fillFirst({ ...order, valueBytes: shape.valueBytes }, shape.keys);
      const [lister, other] = (await openAll(2, order, openRaw)) as [Connection, Connection];
      return { load: startListKeys(lister, other, shape), close: () => closeAll([lister, other]) };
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
