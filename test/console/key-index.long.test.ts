/** The server side of the Keys page and `quorate space`, on a real member of each program. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { checkPuts, writePuts } from "../../src/cli/console/keys/import-batch.ts";
import { KeyIndex } from "../../src/cli/console/keys/key-index.ts";
import type { Reader } from "../../src/cli/console/keys/readable.ts";
import type { SpaceReport } from "../../src/cli/console/keys/space.ts";
import { commit } from "../../src/cli/console/values/commit.ts";
import { Client } from "../../src/connect/client.ts";
import { Connection } from "../../src/connect/connection.ts";
import { Endpoint } from "../../src/connect/endpoint.ts";
import { Endpoints } from "../../src/connect/endpoints.ts";
import { GrpcJsChannel } from "../../src/connect/grpc-js-channel.ts";
import { KeyPrefix } from "../../src/connect/key-prefix.ts";
import { Login } from "../../src/connect/login.ts";
import { type Cluster, quorate, startCluster } from "../e2e/cluster.ts";
import { etcdBinary } from "../e2e/etcdctl.ts";
import { LossyRelay } from "./lossy-relay.ts";

const { signal } = new AbortController();
const PATIENT = { timeout: 30_000 };
const TOP = [{ prefix: "", from: "" }];

describe.each([
  ["Quorate", quorate],
  ["etcd", etcdBinary],
])("%s", (_, binary) => {
  if (binary === undefined) {
    console.warn("SKIPPED: without etcd on PATH the index of keys is only tested with Quorate");
    return test.skip("is not installed");
  }
  let cluster: Cluster;
  let root: Reader;
  let client: Client;

  function readerOf(userName: string, endpoint = cluster.member(0).endpoint): Reader {
    const url = `http://${endpoint}`;
    const settings = {
      secureContext: undefined,
      verifiesServer: true,
      keepaliveMs: 60_000,
      keepaliveTimeoutMs: 60_000,
    };
    const endpoints = new Endpoints([new Endpoint(url, new GrpcJsChannel(url, settings))]);
    const connection = new Connection(endpoints, new Login({ name: userName, password: "pw" }), 30_000);
    return { connection, session: { userName: async () => userName } };
  }

  function indexOf(reader: Reader, memoryBytes?: number): KeyIndex {
    onTestFinished(() => reader.connection.close());
    return new KeyIndex(reader, memoryBytes);
  }

  const putOf = (key: string, value = "v", modRevision = 0) => ({ key, value: Buffer.from(value), modRevision });

  async function space(...words: string[]): Promise<string> {
    const flags = [`--endpoints=${cluster.member(0).endpoint}`, "--command-timeout=30s", "--dial-timeout=30s"];
    return (await promisify(execFile)(quorate, ["space", ...flags, ...words])).stdout;
  }

  async function rowsOf(...words: string[]): Promise<unknown[]> {
    const { rows } = JSON.parse(await space("-w", "json", ...words)) as SpaceReport;
    return rows.map(({ prefix, keys, oldVersions }) => [atob(prefix), keys, oldVersions]);
  }

  beforeAll(async () => {
    cluster = await startCluster(1, ["--max-txn-ops=100", "--bcrypt-cost=4"], binary);
    root = readerOf("root");
    client = new Client(root.connection, KeyPrefix.none);
    const puts = Array.from({ length: 6_000 }, (_, at) => putOf(`many/${at % 3}/${at}`));
    for (let at = 0; at < puts.length; at += 120) await writePuts(root.connection, puts.slice(at, at + 120), signal);
    await client.put("zebra/a", "1");
  }, 120_000);

  afterAll(async () => {
    client?.close();
    await cluster?.destroy();
  });

  test("the index has all keys although others change them while it loads", async () => {
    const index = indexOf(readerOf("root"));
    const first = index.tree("/", TOP, signal);
    for (let at = 0; at < 30; at++) {
      await Promise.all([client.delete(`many/${at % 3}/${at}`), client.put(`many/new-${at}`, "")]);
    }
    await first;
    await expect
      .poll(() => index.tree("/", [{ prefix: "many/", from: "" }], signal), PATIENT)
      .toMatchObject({ state: "complete", knownKeys: 6_001, listings: [{ count: 6_000 }] });
    expect((await index.search("NEW-", "", signal)).listings[0]?.count).toBe(30);
  });

  test("beyond its memory, the index says so, and still has every folder and every beginning", async () => {
    const index = indexOf(readerOf("root"), 90_000);
    await expect
      .poll(() => index.tree("/", TOP, signal), PATIENT)
      .toMatchObject({ state: "full", listings: [{ entries: [{ key: "many/" }, { key: "zebra/" }] }] });
    await expect
      .poll(() => index.search("many/2/5999", "", signal), PATIENT)
      .toMatchObject({ state: "full", listings: [{ entries: [{ key: "many/2/5999" }] }] });
  });

  test("the index continues after a restart of the member and a compaction", async () => {
    const reader = readerOf("root");
    const index = indexOf(reader);
    await index.tree("/", TOP, signal);
    // The watch continues only after the compaction, so the changes that it needs are gone.
    const compacted = new AbortController();
    const open = reader.connection.open.bind(reader.connection);
    reader.connection.open = async (...request) => {
      if (!compacted.signal.aborted) await once(compacted.signal, "abort");
      return await open(...request);
    };
    await cluster.member(0).kill();
    await expect.poll(async () => (await index.tree("/", TOP, signal)).problem, PATIENT).toBeDefined();
    cluster.member(0).start();
    await cluster.member(0).ready();
    for (const key of ["zebra/b", "zebra/c"]) await client.put(key, "1");
    const { header } = await root.connection.call(rpcs.KVDeleteRange, { key: "zebra/a" });
    await root.connection.call(rpcs.KVCompact, { revision: header?.revision ?? 0 });
    compacted.abort();
    await expect
      .poll(() => index.search("zebra", "", signal), PATIENT)
      .toMatchObject({ problem: undefined, listings: [{ entries: [{ key: "zebra/b" }, { key: "zebra/c" }] }] });
  }, 90_000);

  test("an import checks without writing, and leaves keys that changed after the check", async () => {
    const puts = [putOf("zebra/b", "1"), putOf("zebra/c", "2"), putOf("zebra/d"), putOf("zebra/e")];
    const present = await checkPuts(root.connection, puts, signal);
    expect(present.map(({ modRevision, isSame }) => [modRevision > 0, isSame].join())).toEqual([
      ...["true,true", "true,false", "false,false", "false,false"],
    ]);
    expect(await client.get("zebra/d")).toBeUndefined();
    await client.put("zebra/e", "theirs");
    const guarded = puts.map((put, at) => ({ ...put, modRevision: present[at]?.modRevision ?? 0 })).slice(1);
    expect(await writePuts(root.connection, guarded, signal)).toEqual(["zebra/e"]);
    const pairs = await Promise.all(guarded.map(({ key }) => client.get(key)));
    expect(pairs.map((pair) => pair?.value)).toEqual(["2", "v", "theirs"]);
    const large = [putOf("small"), putOf("large", "x".repeat(3 << 20))];
    await expect(checkPuts(root.connection, large, signal)).rejects.toThrow('the key "large" is refused');
  });

  test("space counts overwritten and deleted values since the compaction, also with a full store", async () => {
    for (let at = 0; at < 4; at++) await client.put("logs/hot", "x".repeat(100_000));
    await client.put("logs/\x1b[2J", "x".repeat(200_000));
    await client.delete("logs/\x1b[2J");
    await client.put("other", "");
    const { header } = await root.connection.call(rpcs.KVRange, { key: "a" });
    const alarm = { memberID: header?.memberId ?? 0n, alarm: 1 };
    await root.connection.call(rpcs.MaintenanceAlarm, { ...alarm, action: 1 });
    await expect(client.put("a", "")).rejects.toThrow("space exceeded");
    expect(await rowsOf("logs/")).toEqual([
      ["logs/", 1, 5],
      ["logs/hot", 1, 3],
      ["logs/\x1b[2J", 0, 2],
    ]);
    expect(await rowsOf("zebra/", "--limit=1")).toEqual([
      ["zebra/", 4, 1],
      ["zebra/c", 1, 1],
    ]);
    const text = await space();
    expect(text).toMatch(/^ +600 kB +100 kB +500 kB +1 +5 +logs\/\*$/m);
    expect(text).toContain('"logs/\\x1b[2J"');
    await root.connection.call(rpcs.MaintenanceAlarm, { ...alarm, action: 2 });
  });

  test("a new key is refused if it exists with the same value", async () => {
    expect(await writePuts(root.connection, [putOf("zebra/b", "1")], signal)).toEqual(["zebra/b"]);
  });

  test("an import whose answer is lost does not bring back a key that another client has deleted", async () => {
    const relay = await LossyRelay.start([cluster.member(0).clientPort]);
    const { connection } = readerOf("root", relay.endpoints[0]);
    onTestFinished(() => {
      connection.close();
      relay.close();
    });
    void relay.lose("answer", "do this once");
    const skipped = writePuts(connection, [putOf("logs/job", "do this once")], signal);
    await expect.poll(() => client.get("logs/job"), PATIENT).toBeDefined();
    await client.delete("logs/job");
    relay.cut();
    expect([await skipped, await client.get("logs/job")]).toEqual([[], undefined]);
  });

  test("a full store refuses a save and the check of an import, and neither may have been applied", async () => {
    const alarm = { memberID: 1n, alarm: 1 };
    await root.connection.call(rpcs.MaintenanceAlarm, { ...alarm, action: 1 });
    onTestFinished(async () => void (await root.connection.call(rpcs.MaintenanceAlarm, { ...alarm, action: 2 })));
    const refusal = { reason: "noSpace", mayBeApplied: false };
    await expect(commit(root.connection, [{ ...putOf("full"), seen: 0 }], signal)).rejects.toMatchObject(refusal);
    await expect(checkPuts(root.connection, [putOf("full")], signal)).rejects.toMatchObject(refusal);
  });

  test("a user sees the keys that the roles allow, also after a change of them", async () => {
    const { access } = client;
    for (const name of ["root", "ann"]) {
      await access.addUser(name, "pw");
      await access.addRole(name);
      await access.giveRole(name, name);
    }
    await access.allow("ann", { level: "read", range: { prefix: "zebra/" } });
    await access.allow("ann", { level: "readwrite", range: { from: "zebra/c", to: "zz" } });
    await access.allow("ann", { level: "read", range: "other" });
    await access.allow("ann", { level: "write", range: { prefix: "many/" } });
    await access.enable();
    const ann = readerOf("ann");
    const index = indexOf(ann);
    const entries = [{ key: "other" }, { key: "zebra/", count: 4 }];
    const top = expect.poll(() => index.tree("/", TOP, signal), PATIENT);
    await top.toMatchObject({ state: "complete", isRestricted: true, listings: [{ entries }] });
    expect((await rowsOf("--user=ann:pw"))[0]).toEqual(["", 5, 1]);
    await expect(space("--user=ann:pw", "many/")).rejects.toThrow("permission denied");
    const puts = [putOf("zebra/x"), putOf("zebra/a")];
    await expect(checkPuts(ann.connection, puts, signal)).rejects.toThrow(/"zebra\/a" is refused.*permission denied/);
    await access.allow("ann", { level: "read", range: { prefix: "logs/" } });
    await top.toMatchObject({ listings: [{ entries: [{ key: "logs/" }, ...entries] }] });
  }, 90_000);
});
