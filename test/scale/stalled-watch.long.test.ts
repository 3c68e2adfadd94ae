/** Watch streams over TLS whose clients stop reading, next to streams that are read. */
import { expect, onTestFinished, test } from "vitest";
import { decode } from "../../proto/codec.ts";
import { WatchCreateRequest, type WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { Event, KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { rpcDefaults } from "../../src/server/client-port/rpc/call-rules.ts";
import { DEFAULT_LIMITS } from "../../src/server/config/limits.ts";
import type { ApiClient } from "../support/client.ts";
import { startAll } from "../support/cluster.ts";
import { forTest } from "../support/fixtures.ts";
import { inParallel } from "../support/harness.ts";
import { PATIENCE } from "../support/requests.ts";
import { Certificates, createSecureCluster } from "../support/secure-cluster.ts";
import { until } from "../support/until.ts";

const KEYS = 9;
const VALUE_BYTES = 2_048;
const STALLED_WATCHES = 16;
/** A member keeps at most this much for a stream that nobody reads. */
const STREAM_BYTES = DEFAULT_LIMITS.watchStreamBytes + rpcDefaults.streamQueueBytes;
/** This many puts send three times as much to a stalled stream, because each event has two values. */
const OVERFLOWING_PUTS = (3 * STREAM_BYTES) / (STALLED_WATCHES * 2 * VALUE_BYTES);

interface Pair {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

interface Change extends Pair {
  readonly previous: Pair | undefined;
}

function pairOf(bytes: Uint8Array): Pair {
  const { key, value, modRevision } = decode(KeyValue, bytes);
  return { key, value: Buffer.from(value).toString().trimEnd(), revision: modRevision };
}

/** Writes each key through one of the clients, and adds the acknowledged changes to `history` in their order. */
async function write(clients: readonly ApiClient[], history: Change[]): Promise<void> {
  await inParallel(KEYS, async (number) => {
    const key = `key/${number}`;
    const client = clients[number % clients.length] as ApiClient;
    for (let puts = 0; puts < OVERFLOWING_PUTS / KEYS; puts++) {
      const last = history.findLast((change) => change.key === key);
      const value = `after ${last?.revision ?? 0}`;
      const { header } = await client.put(key, value.padEnd(VALUE_BYTES), {}, PATIENCE.timeoutMs);
      const previous = last && { key, value: last.value, revision: last.revision };
      history.push({ key, value, revision: header?.revision ?? 0, previous });
    }
  });
  history.sort((one, other) => one.revision - other.revision);
}

/** Opens a stream with several watches of all keys, which begin after the current revision. */
async function openStream(client: ApiClient, watchCount: number) {
  const watches = new Map<bigint, { readonly changes: Change[]; cancellation?: WatchResponse }>();
  const errors: Error[] = [];
  const stream = client.watch().on("error", (error) => errors.push(error));
  stream.on("data", (response: WatchResponse) => {
    const watch = watches.get(response.watchId) ?? { changes: [] };
    watches.set(response.watchId, watch);
    if (response.canceled) watch.cancellation = response;
    for (const bytes of response.events) {
      const { kv, prevKv } = decode(Event, bytes);
      watch.changes.push({ ...pairOf(kv), previous: prevKv.length === 0 ? undefined : pairOf(prevKv) });
    }
  });
  const value = WatchCreateRequest.create({ key: "key/", rangeEnd: "key0", prevKv: true });
  for (let count = 0; count < watchCount; count++) stream.write({ requestUnion: { kind: "createRequest", value } });
  await until("the watches are created", () => watches.size === watchCount);

  /** Resolves with the watches when each has this many changes, or is cancelled. */
  const receive = async (count: number) => {
    const all = [...watches.values()];
    await until(`each watch has ${count} changes, or is cancelled`, () => {
      expect(errors).toEqual([]);
      return all.every(({ changes, cancellation }) => changes.length >= count || cancellation !== undefined);
    });
    return all;
  };
  const expectAll = async (changes: readonly Change[]): Promise<void> => {
    for (const watch of await receive(changes.length)) expect(watch).toEqual({ changes });
  };
  return { stream, receive, expectAll };
}

test("W-6, W-7, W-17: a stalled stream misses nothing unless a compaction overtakes it, and nor do others", async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.files.remove());
  const cluster = await startAll(forTest(await createSecureCluster(certificates)));
  const leader = cluster.client(await cluster.leader());
  const history: Change[] = [];
  const steady = await Promise.all(cluster.clients.map((client) => openStream(client, 2)));

  const overtaken = await openStream(leader, STALLED_WATCHES);
  overtaken.stream.pause();
  await write(cluster.clients, history);
  for (const { expectAll } of steady) await expectAll(history);
  const { revision: compactRevision } = history.at(-1) as Change;
  await leader.unary(rpcs.KVCompact, { revision: compactRevision }, PATIENCE);
  overtaken.stream.resume();
  for (const { changes, cancellation } of await overtaken.receive(history.length)) {
    expect(cancellation).toMatchObject({ compactRevision, cancelReason: "", header: { revision: 0 } });
    expect(changes).toEqual(history.slice(0, changes.length));
    // A watch that lacks only the compact revision can continue.
    expect(changes.length).toBeLessThan(history.length - 1);
  }

  const missed = history.length;
  const late = await openStream(leader, STALLED_WATCHES);
  late.stream.pause();
  await write(cluster.clients, history);
  for (const { expectAll } of steady) await expectAll(history);
  late.stream.resume();
  await late.expectAll(history.slice(missed));
});
