/** The value of a lease's key, as JSON. It tells the watcher of the key when the lease must end. */
export interface LeaseTimes {
  /** Of the grant, by the common clock. */
  readonly sentAt: number;
  readonly answeredAt: number;
  readonly ttlMs: number;
}

export interface Departure extends LeaseTimes {
  readonly id: number;
  /** Arrival of the delete at the watcher. */
  readonly goneAt: number;
}
