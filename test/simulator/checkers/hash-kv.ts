import { crc32c } from "../../../storage/crc32c.ts";
import { getOrCreate } from "../collections.ts";
import type { History } from "../history.ts";
import type { Change } from "./model.ts";
import type { Truth } from "./truth.ts";
import { Findings, type Verdict } from "./verdict.ts";

/**
 * Checks HashKV (N-4) against the model. It is the only way for clients to see old versions and tombstones. It shows if
 * a compaction removed too much, or if a member stores something else.
 */
export function checkHashKv(history: History, truth: Truth): Verdict {
  const findings = new Findings("hash-kv", ["hashes", "hashes after a compaction"]);
  const known = new Map<string, readonly number[]>();
  for (const { outcome, invoked, client, member } of history.operations) {
    if (outcome.kind !== "ok" || outcome.response.kind !== "hashKv") continue;
    const { hash, hashRevision, compactRevision } = outcome.response;
    findings.count("hashes");
    if (compactRevision > 0) findings.count("hashes after a compaction");
    const key = `${hashRevision},${compactRevision}`;
    const right = getOrCreate(known, key, () => hashKv(truth.changes, hashRevision, compactRevision));
    if (right.includes(hash)) continue;
    findings.report(
      `client ${client} at member ${member}: the hash of revision ${hashRevision}, compacted at ${compactRevision}, is ${hash} and should be ${right.join(" or ")}`,
      invoked.at,
    );
  }
  return findings;
}

/**
 * CRC-32C of "key" and of every kept version up to `revision`, each with its store key and its bytes.
 *
 * If no key exists at `revision`, the keep-set is empty. Then the versions count that a compaction keeps. The hash that
 * a compaction to `revision` stores (N-5) also has the tombstones of that revision in its keep-set, which is therefore
 * not empty. In that case there are two correct hashes.
 */
export function hashKv(changes: Truth["changes"], revision: number, compactRevision: number): readonly number[] {
  const newest = newestOfEach(changes, revision);
  if (newest.size > 0) return [hashOf(changes, revision, compactRevision, newest)];
  const right = [hashOf(changes, revision, compactRevision, newestOfEach(changes, compactRevision))];
  const isTombstoneLast = changes[revision]?.some(({ kind }) => kind === "delete") === true;
  return isTombstoneLast ? [...right, hashOf(changes, revision, compactRevision, newest)] : right;
}

function hashOf(
  changes: Truth["changes"],
  revision: number,
  compactRevision: number,
  kept: ReadonlyMap<string, Change>,
): number {
  let bytes = "key";
  for (let main = 2; main <= revision; main++) {
    for (const [sub, change] of (changes[main] ?? []).entries()) {
      if (main <= compactRevision && kept.get(change.kv.key) !== change) continue;
      if (main === compactRevision && change.kind === "delete") continue;
      bytes += `${int64(main)}_${int64(sub)}${change.kind === "delete" ? "t" : ""}${pairBytes(change)}`;
    }
  }
  return crc32c(Buffer.from(bytes, "latin1"));
}

/** The keep-set: the newest version of each key, unless it is a tombstone. */
function newestOfEach(changes: Truth["changes"], revision: number): Map<string, Change> {
  const newest = new Map<string, Change>();
  for (let main = 2; main <= revision; main++) {
    for (const change of changes[main] ?? []) {
      if (change.kind === "put") newest.set(change.kv.key, change);
      else newest.delete(change.kv.key);
    }
  }
  return newest;
}

/** The stored mvccpb.KeyValue (N-8): ascending fields without zeros. A tombstone has only the key. */
function pairBytes({ kind, kv }: Change): string {
  const key = field(1, kv.key);
  if (kind === "delete") return key;
  const { createRevision, modRevision, version, value, lease } = kv;
  const numbers = number(2, createRevision) + number(3, modRevision) + number(4, version);
  const text = value === "" ? "" : field(5, value);
  return key + numbers + text + (lease === 0n ? "" : String.fromCharCode(6 << 3) + varint(BigInt.asUintN(64, lease)));
}

function field(id: number, bytes: string): string {
  return String.fromCharCode((id << 3) | 2) + varint(BigInt(bytes.length)) + bytes;
}

function number(id: number, value: number): string {
  return value === 0 ? "" : String.fromCharCode(id << 3) + varint(BigInt(value));
}

function varint(value: bigint): string {
  let bytes = "";
  let rest = value;
  for (; rest > 127n; rest >>= 7n) bytes += String.fromCharCode(Number(rest & 127n) | 128);
  return bytes + String.fromCharCode(Number(rest));
}

/** Returns 8 bytes in big-endian order. */
function int64(value: number): string {
  return Array.from({ length: 8 }, (_, at) => String.fromCharCode(Math.floor(value / 256 ** (7 - at)) & 255)).join("");
}
