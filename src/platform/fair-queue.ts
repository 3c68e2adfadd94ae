import { DueQueue, type Queued } from "./due-queue.ts";

/** An item of a FairQueue. Only the queue writes to `flow`, `before` and `after`. */
export interface FairItem<T> {
  /** Above 0. */
  readonly cost: number;
  /** Undefined while the item is not queued. */
  flow: Flow<T> | undefined;
  before: T | undefined;
  after: T | undefined;
}

interface Rank<T> extends Queued {
  readonly flow: Flow<T>;
}

interface Children<T> {
  readonly byKey: Map<unknown, Flow<T>>;
  readonly byTurn: DueQueue<Flow<T>>;
  /** The highest cost first. */
  readonly byCost: DueQueue<Rank<T>>;
}

/** The items whose paths begin with the same keys. It exists only while it has items. */
export class Flow<T> implements Queued {
  /** The virtual time of the parent from which the next item counts, and that at which it is paid for. */
  start: number;
  at = 0;
  place = 0;
  /** The virtual time of the children: the cost that each of them could have had served. */
  time = 0;
  /** Of all items. */
  cost = 0;
  size = 0;
  /** At the end of a path, a flow has items. Other flows have children, and `first` is the next item of these. */
  first: T | undefined;
  last: T | undefined;
  children: Children<T> | undefined;
  readonly rank: Rank<T> = { flow: this, at: 0, place: 0 };
  readonly parent: Flow<T> | undefined;
  readonly key: unknown;

  constructor(parent?: Flow<T>, key?: unknown) {
    this.parent = parent;
    this.key = key;
    this.start = parent?.time ?? 0;
  }
}

/**
 * Self-clocked fair queuing (Golestani, 1994) on several levels. Each item has a path, such as user, address and connection. All
 * users get the same cost served, and so do the addresses of one user. The items of one path keep their order.
 *
 * An item is paid for before it is served. So a cheap item overtakes expensive ones, and a new path gains nothing.
 */
export class FairQueue<T extends FairItem<T>> {
  readonly #root = new Flow<T>();

  get size(): number {
    return this.#root.size;
  }

  get cost(): number {
    return this.#root.cost;
  }

  has(path: readonly unknown[]): boolean {
    let flow: Flow<T> | undefined = this.#root;
    for (const key of path) flow = flow?.children?.byKey.get(key);
    return flow !== undefined;
  }

  /** All paths of a queue have the same length. */
  push(path: readonly unknown[], item: T): void {
    let flow = this.#root;
    for (const key of path) flow = childOf(flow, key);
    item.flow = flow;
    item.before = flow.last;
    if (flow.last === undefined) flow.first = item;
    else flow.last.after = item;
    flow.last = item;
    count(flow, 1, item.cost);
  }

  /** Removes and returns the item whose turn it is. */
  shift(): T | undefined {
    const item = this.#root.first;
    if (item === undefined) return undefined;
    for (let flow = item.flow; flow?.parent !== undefined; flow = flow.parent) {
      flow.start = flow.at;
      flow.parent.time = Math.max(flow.parent.time, flow.at);
    }
    this.remove(item);
    return item;
  }

  /** Does nothing if the item is not queued. */
  remove(item: T): void {
    const { flow, before, after } = item;
    if (flow === undefined) return;
    if (before === undefined) flow.first = after;
    else before.after = after;
    if (after === undefined) flow.last = before;
    else after.before = before;
    item.flow = item.before = item.after = undefined;
    count(flow, -1, -item.cost);
  }

  /** The item to refuse if the queue is full: the newest of the path that has the highest cost queued, on each level. */
  surplus(): T | undefined {
    let flow: Flow<T> | undefined = this.#root;
    while (flow?.children !== undefined) flow = flow.children.byCost.first?.flow;
    return flow?.last;
  }
}

function childOf<T>(parent: Flow<T>, key: unknown): Flow<T> {
  parent.children ??= { byKey: new Map(), byTurn: new DueQueue(), byCost: new DueQueue() };
  let child = parent.children.byKey.get(key);
  if (child === undefined) {
    child = new Flow(parent, key);
    parent.children.byKey.set(key, child);
    parent.children.byTurn.add(child, Number.POSITIVE_INFINITY);
    parent.children.byCost.add(child.rank, 0);
  }
  return child;
}

/** Updates the sums and turns from the end of a path to the root. */
function count<T extends FairItem<T>>(end: Flow<T>, items: number, cost: number): void {
  for (let flow: Flow<T> | undefined = end; flow !== undefined; flow = flow.parent) {
    flow.size += items;
    flow.cost += cost;
    if (flow.children !== undefined) flow.first = flow.children.byTurn.first?.first;
    const siblings = flow.parent?.children;
    if (flow.first !== undefined) {
      siblings?.byTurn.move(flow, flow.start + flow.first.cost);
      siblings?.byCost.move(flow.rank, -flow.cost);
    } else {
      siblings?.byCost.remove(flow.rank);
      siblings?.byTurn.remove(flow);
      siblings?.byKey.delete(flow.key);
      // The root lives on, and its time must stay an exact number.
      flow.time = 0;
    }
  }
}
