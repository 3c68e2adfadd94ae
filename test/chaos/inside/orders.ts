/** The faults that the nemesis has ordered for this process. The files of this folder exist only in the test build. */

export type Order =
  | { readonly kind: "slow-disk"; readonly ms: number }
  | { readonly kind: "hanging-disk" }
  | { readonly kind: "failing-disk" }
  | { readonly kind: "full-disk" }
  /** Writes to the log stay in memory until their sync ends, which takes `ms`. SIGKILL then acts like a power loss. */
  | { readonly kind: "write-cache"; readonly ms: number }
  | { readonly kind: "wall-clock"; readonly ms: number }
  /** The monotonic clock moves forward once. */
  | { readonly kind: "clock-leap"; readonly ms: number }
  | { readonly kind: "blocked-loop"; readonly ms: number; readonly freeMs: number };

/** All current orders, by id. A member gets them in ORDERS at its start, and as a message after each change. */
export type Orders = Readonly<Record<string, Order>>;
export const ORDERS = "CHAOS_ORDERS";

let orders: Orders = {};
let report: ((id: string) => void) | undefined;
const reported = new Set<string>();
const listeners: (() => void)[] = [];

export function setOrders(next: Orders): void {
  orders = next;
  for (const listener of listeners) listener();
}

export function receiveOrders(): void {
  report = (id) => process.send?.(id);
  setOrders(JSON.parse(process.env[ORDERS] ?? "{}"));
  process.on("message", setOrders);
  process.channel?.unref();
}

export function onOrders(listener: () => void): void {
  listeners.push(listener);
}

/** Returns an order of this kind, which the caller must carry out. The nemesis learns that it has taken effect. */
export function obey<Kind extends Order["kind"]>(kind: Kind): Extract<Order, { kind: Kind }> | undefined {
  for (const id in orders) {
    const order = orders[id];
    if (order?.kind !== kind) continue;
    if (!reported.has(id)) report?.(id);
    reported.add(id);
    return order as Extract<Order, { kind: Kind }>;
  }
  return undefined;
}
