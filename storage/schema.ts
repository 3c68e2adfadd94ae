import { encode } from "../proto/codec.ts";
import { AlarmMember } from "../proto/generated/etcdserverpb.ts";
import { assert } from "../raft/assert.ts";
import type { Bucket } from "./backend.ts";

/**
 * The keys of the state store, in etcd's format. They are latin1 strings with one character per byte. Names of users
 * and roles are encoded in UTF-8 in them. The values with JSON are in stored-json.ts.
 */

/** Sorted by name. The Hash call and database files use this order. */
export const BUCKETS: readonly Bucket[] = [
  "alarm",
  "auth",
  "authRoles",
  "authUsers",
  "cluster",
  "key",
  "lease",
  "members",
  "members_removed",
  "meta",
];

/** Returns the smallest key after `key`. */
export function successor(key: string): string {
  return `${key}\0`;
}

// meta

export const CONSISTENT_INDEX = "consistent_index";
export const TERM = "term";
export const CONF_STATE = "confState";
export const SCHEDULED_COMPACT_REVISION = "scheduledCompactRev";
export const FINISHED_COMPACT_REVISION = "finishedCompactRev";
export const STORAGE_VERSION = "storageVersion";
/** A row in stores of c73ed26 and earlier releases. Nothing reads it, and it is in no hash. */
export const VERSION_LOWERED = "quorateVersionLowered";

// cluster

export const CLUSTER_VERSION = "clusterVersion";
export const DOWNGRADE = "downgrade";

// auth

export const AUTH_ENABLED = "authEnabled";
export const AUTH_REVISION = "authRevision";

// key: main (8 bytes, big endian) `_` sub (8 bytes), followed by `t` for a tombstone

export const REVISION_KEY_BYTES = 17;
const TOMBSTONE_MARK = "t";
const TWO_32 = 0x1_0000_0000;

/** The key of the pair that was put at this revision. Also the lower bound of all rows from this revision on. */
export function revisionKey(main: number, sub: number): string {
  const high = Math.floor(main / TWO_32);
  const subHigh = Math.floor(sub / TWO_32);
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    (main >>> 24) & 0xff,
    (main >>> 16) & 0xff,
    (main >>> 8) & 0xff,
    main & 0xff,
    0x5f,
    subHigh >>> 24,
    (subHigh >>> 16) & 0xff,
    (subHigh >>> 8) & 0xff,
    subHigh & 0xff,
    (sub >>> 24) & 0xff,
    (sub >>> 16) & 0xff,
    (sub >>> 8) & 0xff,
    sub & 0xff,
  );
}

/** Writes `revisionKey` or `tombstoneKey`, and returns the position after it. `sub` has at most 32 bits. */
export function putRevisionKey(main: number, sub: number, isTombstone: boolean, out: DataView, at: number): number {
  out.setUint32(at, Math.floor(main / TWO_32));
  out.setUint32(at + 4, main >>> 0);
  out.setUint8(at + 8, 0x5f);
  out.setUint32(at + 9, 0);
  out.setUint32(at + 13, sub);
  if (!isTombstone) return at + REVISION_KEY_BYTES;
  out.setUint8(at + REVISION_KEY_BYTES, TOMBSTONE_MARK.charCodeAt(0));
  return at + REVISION_KEY_BYTES + 1;
}

/** The main revision of a key that `putRevisionKey` has written at this position. */
export function mainAt(bytes: DataView, at: number): number {
  return joinWords(bytes.getUint32(at), bytes.getUint32(at + 4));
}

export function subAt(bytes: DataView, at: number): number {
  return bytes.getUint32(at + 13);
}

export function tombstoneKey(main: number, sub: number): string {
  return revisionKey(main, sub) + TOMBSTONE_MARK;
}

export function isTombstoneKey(key: string): boolean {
  return key.length === REVISION_KEY_BYTES + 1;
}

export function mainOf(revisionKey: string): number {
  return uint64At(revisionKey, 0);
}

export function subOf(revisionKey: string): number {
  return uint64At(revisionKey, 9);
}

/** Whether the text can be a key of the bucket `key`. A main revision has at most 53 bits, and a sub-revision 31. */
export function isRevisionKey(key: string): boolean {
  if (key.charCodeAt(8) !== 0x5f || uint32At(key, 0) > 0x1f_ffff) return false;
  if (uint32At(key, 9) !== 0 || key.charCodeAt(13) > 0x7f) return false;
  return key.length === REVISION_KEY_BYTES || (isTombstoneKey(key) && key.endsWith(TOMBSTONE_MARK));
}

function uint64At(key: string, at: number): number {
  return joinWords(uint32At(key, at), uint32At(key, at + 4));
}

function joinWords(high: number, low: number): number {
  assert(high <= 0x1f_ffff, "a stored revision is beyond the safe integers");
  // A multiplication makes V8 store the sum as a double, even if it is small, and gives objects with this field another
  // hidden class.
  return high === 0 ? low : high * TWO_32 + low;
}

function uint32At(key: string, at: number): number {
  return (
    ((key.charCodeAt(at) << 24) |
      (key.charCodeAt(at + 1) << 16) |
      (key.charCodeAt(at + 2) << 8) |
      key.charCodeAt(at + 3)) >>>
    0
  );
}

/** The format of scheduledCompactRev and finishedCompactRev. */
export function encodeRevision(main: number): Buffer {
  return Buffer.from(revisionKey(main, 0), "latin1");
}

export function decodeRevision(value: Uint8Array): number {
  const key = latin1(value);
  assert(isRevisionKey(key), `a stored revision has ${value.length} bytes that are no revision`);
  return mainOf(key);
}

// numbers as values: consistent_index, term, authRevision

export function encodeUint64(value: number): Buffer {
  const out = Buffer.allocUnsafe(8);
  out.writeUInt32BE(value < TWO_32 ? 0 : Math.floor(value / TWO_32), 0);
  out.writeUInt32BE(value >>> 0, 4);
  return out;
}

export function decodeUint64(value: Uint8Array): number {
  assert(value.length === 8, `a stored number has ${value.length} bytes, not 8`);
  return uint64At(latin1(value), 0);
}

// lease

export function leaseKey(id: bigint): string {
  const out = Buffer.allocUnsafe(8);
  out.writeBigInt64BE(BigInt.asIntN(64, id));
  return out.toString("latin1", 0, 8);
}

/** Returns a signed 64-bit number, as in the API. */
export function parseLeaseKey(key: string): bigint {
  assert(key.length === 8, `a stored lease id has ${key.length} bytes, not 8`);
  return Buffer.from(key, "latin1").readBigInt64BE();
}

// members and members_removed

export const REMOVED_MEMBER: Uint8Array = Buffer.from("removed");

export function memberKey(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}

export function parseMemberKey(key: string): bigint {
  assert(/^[0-9a-f]{1,16}$/.test(key), `a stored member id is not a hexadecimal number: ${JSON.stringify(key)}`);
  return BigInt(`0x${key}`);
}

// alarm: everything is in the key

export const ALARM_VALUE: Uint8Array = Buffer.alloc(0);

export function alarmKey(memberID: bigint, alarm: number): string {
  return latin1(encode(AlarmMember, { memberID, alarm }));
}

// authUsers and authRoles

export function userKey(name: string): string {
  return /[\x80-\uffff]/.test(name) ? latin1(Buffer.from(name, "utf8")) : name;
}

export const roleKey = userKey;

/** Returns a string with one character per byte. */
export function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}
