import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { createSecureContext } from "node:tls";
import { WatchCreateRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { type Client, type Lease, put, RequestError } from "../../../../src/client/exports.ts";
import type { MemberProcess } from "../../../support/cluster.ts";
import { DoomedConnection } from "./doomed-connection.ts";
import { APP, type Site } from "./site.ts";

const LEASE_SECONDS = 5;
const KEYS = 5;
/** The header of a TLS record of 512 bytes, and the first byte of a ClientHello. */
const START_OF_HANDSHAKE = Buffer.from("160301020001", "hex");

/**
 * The life of one short-lived program at one member. All its keys have leases, so it leaves the store as it found it.
 * Its names and its lease are new, so that a member cannot hide a leak by overwriting the entry of an earlier program.
 */
export async function visit(site: Site, member: MemberProcess, name: string, isTidy: boolean): Promise<void> {
  const prefix = `${APP}${name}/`;
  await using db = site.connect("app", [member]);
  const lease = await db.lease({ ttlSeconds: LEASE_SECONDS });
  await writeAndWatch(db, prefix, lease);
  const lock = await db.lock(`${prefix}lock`, { ttlSeconds: LEASE_SECONDS });
  {
    using doomed = new DoomedConnection(member.clientPort, createSecureContext(site.tls));
    await openCalls(doomed, prefix, lease);
    await readForbiddenKey(db, `private/${name}`);
    await abandonCalls(db, prefix, lease);
    doomed.checkCallsAreOpen();
  }
  await abandonHandshake(member);
  if (isTidy) await Promise.all([lock.release(), lease.revoke()]);
}

/** Leaves one watch open that is current, and one that has read the history. */
async function writeAndWatch(db: Client, prefix: string, lease: Lease): Promise<void> {
  const current = await db.watch({ prefix }, { withPrevious: true });
  const puts = Array.from({ length: KEYS }, (_, i) => put(`${prefix}${i}`, "v".repeat(100 * i), { lease: lease.id }));
  const { revision } = await db
    .transaction()
    .do(...puts)
    .commit();
  const late = await db.watch(`${prefix}1`, { after: revision - 1 });
  await Promise.all([current, late].map((watch) => watch[Symbol.asyncIterator]().next()));
}

async function openCalls(doomed: DoomedConnection, prefix: string, { id }: Lease): Promise<void> {
  doomed.begin(rpcs.LockLock, { name: `${prefix}lock`, lease: id });
  doomed.begin(rpcs.ElectionObserve, { name: `${prefix}election` });
  doomed.beginPartly(rpcs.KVPut, { key: `${prefix}unsent`, value: Buffer.alloc(1_000), lease: id });
  const value = WatchCreateRequest.create({ key: `${prefix}0`, progressNotify: true });
  await Promise.all([
    doomed.stream(rpcs.WatchWatch, { requestUnion: { kind: "createRequest", value } }),
    doomed.stream(rpcs.LeaseLeaseKeepAlive, { ID: id }),
  ]);
}

async function readForbiddenKey(db: Client, key: string): Promise<void> {
  try {
    await db.get(key);
  } catch (error) {
    if (error instanceof RequestError && error.code === "PermissionDenied") return;
    throw error;
  }
  throw new Error(`the user app has read ${key}`);
}

/** Cancels calls after a millisecond. The member has received some of them by then, and has answered few. */
async function abandonCalls(db: Client, prefix: string, { id }: Lease): Promise<void> {
  const signal = AbortSignal.timeout(1);
  const results = await Promise.allSettled([
    db.put(`${prefix}abandoned`, "", { lease: id, signal }),
    db.getAll({ prefix }, { signal }),
    db.keysOfLease(id, { signal }),
  ]);
  for (const result of results) {
    if (result.status === "rejected" && result.reason !== signal.reason) throw result.reason;
  }
}

async function abandonHandshake({ clientPort }: MemberProcess): Promise<void> {
  const socket = connectTcp(clientPort, "127.0.0.1");
  socket.write(START_OF_HANDSHAKE, () => socket.destroy());
  await once(socket, "close");
}
