/** The rows for Node programs. npm's `etcd3` talks to etcd, and Quorate's library to Quorate. Both run in this process. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { Etcd3, type Watcher } from "etcd3";
import { decode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type * as library from "../../src/client/exports.ts";
import { type Cluster, root } from "../../test/support/cluster.ts";
import { inParallel } from "../../test/support/harness.ts";
import type { Running } from "../peers/stores.ts";
import type { Callers, Row, Summary } from "./rows.ts";

/** The prefixes of go/requests/data.go. */
const [KEYS, END_OF_KEYS, SCRATCH] = ["/keys/", "/keys0", "/scratch/"];

type Pair = readonly [key: string, value: string];

/** The same tasks for both libraries, each in the way that its manual teaches. */
interface Client {
  get(key: string): Promise<string | undefined>;
  put(key: string, value: string): Promise<number>;
  list(prefix: string): Promise<readonly Pair[]>;
  watch(key: string, onValue: (value: string) => void, onError: (error: unknown) => void): Promise<void>;
  close(): Promise<void>;
}

function etcd3Client(hosts: string[]): Client {
  const client = new Etcd3({ hosts, grpcOptions: { "grpc.max_receive_message_length": -1 } });
  const watchers: Watcher[] = [];
  return {
    get: async (key) => (await client.get(key).string()) ?? undefined,
    put: async (key, value) => Number((await client.put(key).value(value)).header.revision),
    list: async (prefix) => Object.entries(await client.getAll().prefix(prefix).strings()),
    async watch(key, onValue, onError) {
      const watcher = await client.watch().key(key).create();
      watcher.on("put", ({ value }) => onValue(value.toString())).on("error", onError);
      watchers.push(watcher);
    },
    async close() {
      // A watcher would connect again for ever, and keep this process alive.
      await Promise.all(watchers.map((watcher) => watcher.cancel()));
      client.close();
    },
  };
}

function quorateClient(endpoints: string[], checkout: string): Client {
  const { connect }: typeof library = createRequire(import.meta.url)(join(checkout, "entries", "client.cjs"));
  const db = connect({ endpoints });
  return {
    get: async (key) => (await db.get(key))?.value,
    put: async (key, value) => (await db.put(key, value)).revision,
    list: async (prefix) => (await db.getAll({ prefix })).pairs.map(({ key, value }) => [key, value]),
    async watch(key, onValue, onError) {
      const changes = await db.watch(key);
      const follow = async () => {
        for await (const change of changes) if (change.type === "put") onValue(change.value);
      };
      follow().catch(onError);
    },
    close: async () => db.close(),
  };
}

interface Caller {
  readonly client: Client;
  readonly ownKey: string;
  /** All pairs of the store. */
  readonly pairs: readonly Pair[];
  nextPair(): Pair;
}

type Operation = () => Promise<void>;
type Workload = (caller: Caller) => Promise<Operation>;

const gets: Workload =
  async ({ client, nextPair }) =>
  async () => {
    const [key, value] = nextPair();
    assert.equal(await client.get(key), value);
  };

const lists: Workload =
  async ({ client, pairs }) =>
  async () => {
    const found = await client.list(KEYS);
    assert.equal(found.length, pairs.length);
    assert(
      found.every(([key, value], i) => key === pairs[i]?.[0] && value === pairs[i][1]),
      "wrong key or value",
    );
  };

const puts: Workload = async ({ client, nextPair }) => {
  let revision = 0;
  return async () => {
    const previous = revision;
    revision = await client.put(...nextPair());
    assert(revision > previous, "the revision of a put has not grown");
  };
};

const watches: Workload = async ({ client, ownKey, nextPair }) => {
  const events = new EventEmitter();
  // The error of a closed client comes when no operation waits.
  events.on("error", () => undefined);
  await client.watch(
    ownKey,
    (value) => events.emit("value", value),
    (error) => events.emit("error", error),
  );
  return async () => {
    const [, value] = nextPair();
    const [[seen]] = await Promise.all([once(events, "value"), client.put(ownKey, value)]);
    assert.equal(seen, value);
  };
};

const TABLE: readonly [name: string, callers: number, about: string, Workload][] = [
  ["get", 16, "Read a key.", gets],
  ["list-all", 1, "Read all keys.", lists],
  ["put", 16, "Overwrite a key.", puts],
  ["watch", 16, "Put a key, and wait for its event.", watches],
];

async function turn(operations: readonly Operation[], seconds: number): Promise<Summary> {
  const [start, times] = [performance.now(), [] as number[]];
  await inParallel(operations.length, async (caller) => {
    do {
      const since = performance.now();
      await operations[caller]?.();
      times.push(performance.now() - since);
    } while (performance.now() - start < 1_000 * seconds);
  });
  const elapsed = (performance.now() - start) / 1_000;
  times.sort((a, b) => a - b);
  return { count: times.length, seconds: elapsed, p99Ms: times[Math.ceil(0.99 * times.length) - 1] ?? Number.NaN };
}

/** Reads without either library. */
async function storedPairs(cluster: Cluster): Promise<Pair[]> {
  const { kvs } = await cluster.client().unary(rpcs.KVRange, { key: KEYS, rangeEnd: END_OF_KEYS });
  return kvs.map((encoded) => decode(KeyValue, encoded)).map(({ key, value }) => [key, Buffer.from(value).toString()]);
}

async function open(
  { cluster, isQuorate }: Running,
  checkout: string,
  count: number,
  workload: Workload,
): Promise<Callers> {
  const endpoints = cluster.endpoints.map((endpoint) => `http://${endpoint}`);
  const pairs = await storedPairs(cluster);
  const client = isQuorate ? quorateClient(endpoints, checkout) : etcd3Client(endpoints);
  let position = 0;
  // A large prime as the step visits all keys, and no neighbours in a row.
  const nextPair = () => pairs[(7_919 * position++) % pairs.length] as Pair;
  try {
    const operations = await Promise.all(
      Array.from({ length: count }, (_, i) => workload({ client, ownKey: `${SCRATCH}${i}`, pairs, nextPair })),
    );
    return { turn: (seconds) => turn(operations, seconds), end: () => client.close() };
  } catch (error) {
    await client.close();
    throw error;
  }
}

/** The store of the checkout `versus` is measured with the library of that checkout. */
export function libraryRows(versus: string | undefined): Row[] {
  return TABLE.map(([name, callers, about, workload]) => ({
    name: `library/${name}`,
    via: "library",
    setting: "default",
    callers,
    methods: "",
    about,
    open: (store) =>
      open(store, versus?.split(",").includes(store.title) ? resolve(store.title) : root, callers, workload),
  }));
}
