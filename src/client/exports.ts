/** What programs import from the package. */
export type { Access, Permission, PermissionLevel } from "./access.ts";
export type { Change, DeleteChange, PutChange } from "./change.ts";
export { type Client, type ConnectOptions, connect, type TlsOptions } from "./client.ts";
export type { Alarm, Cluster, Member, MemberStatus } from "./cluster.ts";
export { type Condition, compare, compareLease, compareValue, exists, isMissing, isUnchanged } from "./conditions.ts";
export type { CallOptions } from "./connection.ts";
export type { Draft } from "./draft.ts";
export type { Election, Leader, Leadership } from "./election.ts";
export type { Key, KeyRange } from "./key-range.ts";
export type { Keys } from "./keys.ts";
export { type Lease, LeaseLostError, type LeaseOptions } from "./lease.ts";
export type { User } from "./login.ts";
export type { Namespace } from "./namespace.ts";
export {
  type DeleteOptions,
  type DeleteResult,
  get,
  list,
  type Operation,
  type PutOptions,
  type PutResult,
  put,
  remove,
} from "./operations.ts";
export type { PageOptions, ReadOptions } from "./pages.ts";
export { type Pair, ValueError } from "./pair.ts";
export type { HoldOptions } from "./recipes/hold-options.ts";
export type { Leading } from "./recipes/lead.ts";
export type { LiveCopy, LiveCopyOptions } from "./recipes/live-copy.ts";
export type { Registration } from "./recipes/registration.ts";
export type { RetryOptions } from "./recipes/retries.ts";
export { type CodeName, CompactedError, HistoryChangedError, type Reason, RequestError } from "./request-error.ts";
export type { Outcome, Transaction, WriteOptions } from "./transaction.ts";
export type { Turn, TurnOptions } from "./turn.ts";
export type { Schema, ValueCheck } from "./value-check.ts";
export { bytes, json, text, type ValueCodec } from "./value-codec.ts";
export type { Watch, WatchOptions, WatchPosition } from "./watch.ts";
