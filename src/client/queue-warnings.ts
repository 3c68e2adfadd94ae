/** Reports keys of other programs that disturb a lock or an election. */
import { decode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { steadyNow } from "../platform/timers.ts";
import type { Connection } from "./connection.ts";
import type { KeyContext } from "./key-context.ts";
import { keyText } from "./key-range.ts";
import { isDenied, RequestError } from "./request-error.ts";
import { warnOnce } from "./warn-once.ts";

/** A lease id, as this library, etcd and etcd3 write it. */
const CANDIDATE = /^-?[\da-f]+(-[\da-f]{8})?$/;

/** A key without a lease is in the queue. It is no candidate's key and never expires, so a wait behind it would not end. */
export class BlockedQueueError extends Error {
  constructor(key: string) {
    super(
      `the key ${JSON.stringify(key)} has no lease, and blocks the lock or election whose name it begins with: choose another name, or move the key`,
    );
  }
}

/** The client cannot skip such a key, because etcd's clients count it, and all must agree on the holder. */
export function warnUnlessCandidate(name: string, key: string, lease: bigint | undefined): void {
  if (lease && CANDIDATE.test(key.slice(`${name}/`.length))) return;
  warnOnce(
    `the key ${JSON.stringify(key)} counts as a holder of the lock or election ${JSON.stringify(name)}, because it begins with that name`,
    "Move the key, or choose another name.",
    "QUORATE_FOREIGN_KEY",
  );
}

const CHECK_EVERY_MS = 60_000;
const MAX_NAMES = 20;

/** The names that each client has checked lately. The limits keep a program with many locks from doubling its reads. */
const checks = new WeakMap<Connection, { readonly names: Set<string>; readonly until: number }>();

/** The npm package etcd3 stores the same name under other keys. Never rejects, because the lock does not depend on this read. */
export async function warnOfEtcd3(
  context: KeyContext<unknown>,
  kind: "lock" | "election",
  name: string,
): Promise<void> {
  const { connection, prefix } = context;
  const range = prefix.range(kind === "lock" ? String(name) : { prefix: `election/${name}/` });
  if (!isDue(connection, range.key)) return;
  try {
    const request = { ...range, limit: 1, serializable: true };
    const { kvs } = await connection.call(rpcs.KVRange, request, { isRepeatable: true, needsNoLeader: true });
    if (kvs[0] === undefined) return;
    const { key, value, lease } = decode(KeyValue, kvs[0]);
    if (lease === 0n || (kind === "lock" && value.length > 0)) return;
    warnOnce(
      `the package etcd3 seems to hold the ${kind} ${JSON.stringify(name)} too, and the two libraries do not exclude each other`,
      `Its key is ${JSON.stringify(keyText(prefix.strip(key)))}. ` +
        (kind === "lock" ? "Stop the programs that use etcd3." : `Join it as ${JSON.stringify(`election/${name}`)}.`),
      "QUORATE_ETCD3_CONFLICT",
    );
  } catch (error) {
    // Further denials would only fill the audit log.
    if (error instanceof RequestError && isDenied(error)) denied.add(connection);
  }
}

const denied = new WeakSet<Connection>();

function isDue(connection: Connection, key: string): boolean {
  let recent = checks.get(connection);
  if (recent === undefined || recent.until <= steadyNow()) {
    recent = { names: new Set(), until: steadyNow() + CHECK_EVERY_MS };
    checks.set(connection, recent);
  }
  if (denied.has(connection) || recent.names.has(key) || recent.names.size >= MAX_NAMES) return false;
  recent.names.add(key);
  return true;
}
