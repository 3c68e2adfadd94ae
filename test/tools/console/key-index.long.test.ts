/** The server side of the Keys page and `quorate space`, on a real member of each program. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Client } from "../../../src/client/client.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { writePuts } from "../../../src/tools/cli/key-files/import-batch.ts";
import { commit } from "../../../src/tools/cli/key-space/commit.ts";
import type { SpaceReport } from "../../../src/tools/cli/key-space/space.ts";
import { checkPuts } from "../../../src/tools/console/keys/import-check.ts";
import { KeyIndex } from "../../../src/tools/console/keys/key-index.ts";
import { quorate } from "../../support/cluster.ts";
import { LossyRelay } from "./lossy-relay.ts";
import { eventually } from "./pages.ts";
import { addUsers, describePrograms, oneMember } from "./servers.ts";

const { signal } = new AbortController();
const TOP = [{ prefix: "", from: "" }];

describePrograms("the keys", (binary) => {
  const site = oneMember(binary, ["--max-txn-ops=100"]);
  let client: Client;
  let connection: Connection;

  function indexOf(user: string, connection = site.connectAs(user), memoryBytes?: number): KeyIndex {
    onTestFinished(() => connection.close());
    return new KeyIndex({ connection, session: { userName: async () => user } }, memoryBytes);
  }

  const putOf = (key: string, value = "v", modRevision = 0) => ({ key, value: Buffer.from(value), modRevision });

  async function space(...words: string[]): Promise<string> {
    const flags = [`--endpoints=${site.member.endpoint}`, "--command-timeout=30s", "--dial-timeout=30s"];
    return (await promisify(execFile)(quorate, ["space", ...flags, ...words])).stdout;
  }

  async function rowsOf(...words: string[]): Promise<unknown[]> {
    const { rows } = JSON.parse(await space("-w", "json", ...words)) as SpaceReport;
    return rows.map(({ prefix, keys, oldVersions }) => [atob(prefix), keys, oldVersions]);
  }

  beforeAll(async () => {
    ({ client, connection } = site);
    const puts = Array.from({ length: 6_000 }, (_, at) => putOf(`many/${at % 3}/${at}`));
    for (let at = 0; at < puts.length; at += 120) await writePuts(connection, puts.slice(at, at + 120), signal);
    await client.put("zebra/a", "1");
  });

  test("the index has all keys although others change them while it loads", async () => {
    const index = indexOf("root");
    const first = index.tree("/", TOP, signal);
    for (let at = 0; at < 30; at++) {
      await Promise.all([client.delete(`many/${at % 3}/${at}`), client.put(`many/new-${at}`, "")]);
    }
    await first;
    await eventually(() => index.tree("/", [{ prefix: "many/", from: "" }], signal)).toMatchObject({
      state: "complete",
      knownKeys: 6_001,
      listings: [{ count: 6_000 }],
    });
    expect((await index.search("NEW-", "", signal)).listings[0]?.count).toBe(30);
  });

  test("beyond its memory, the index says so, and still has every folder and every beginning", async () => {
    const index = indexOf("root", undefined, 90_000);
    await eventually(() => index.tree("/", TOP, signal)).toMatchObject({
      state: "full",
      listings: [{ entries: [{ key: "many/" }, { key: "zebra/" }] }],
    });
    await eventually(() => index.search("many/2/5999", "", signal)).toMatchObject({
      state: "full",
      listings: [{ entries: [{ key: "many/2/5999" }] }],
    });
  });

  test("the index continues after a restart of the member and a compaction", async () => {
    const own = site.connectAs("root");
    const index = indexOf("root", own);
    await index.tree("/", TOP, signal);
    // The watch continues only after the compaction, so the changes that it needs are gone.
    const compacted = new AbortController();
    const open = own.open.bind(own);
    own.open = async (...request) => {
      if (!compacted.signal.aborted) await once(compacted.signal, "abort");
      return await open(...request);
    };
    await site.member.kill();
    await eventually(async () => (await index.tree("/", TOP, signal)).problem).toBeDefined();
    site.member.start();
    await site.member.ready();
    for (const key of ["zebra/b", "zebra/c"]) await client.put(key, "1");
    const { header } = await connection.call(rpcs.KVDeleteRange, { key: "zebra/a" });
    await connection.call(rpcs.KVCompact, { revision: header?.revision ?? 0 });
    compacted.abort();
    await eventually(() => index.search("zebra", "", signal)).toMatchObject({
      problem: undefined,
      listings: [{ entries: [{ key: "zebra/b" }, { key: "zebra/c" }] }],
    });
  });

  test("an import checks without writing, and leaves keys that changed after the check", async () => {
    const puts = [putOf("zebra/b", "1"), putOf("zebra/c", "2"), putOf("zebra/d"), putOf("zebra/e")];
    const present = await checkPuts(connection, puts, signal);
    expect(present.map(({ modRevision, isSame }) => [modRevision > 0, isSame].join())).toEqual([
      ...["true,true", "true,false", "false,false", "false,false"],
    ]);
    expect(await client.get("zebra/d")).toBeUndefined();
    await client.put("zebra/e", "theirs");
    const guarded = puts.map((put, at) => ({ ...put, modRevision: present[at]?.modRevision ?? 0 })).slice(1);
    expect(await writePuts(connection, guarded, signal)).toEqual(["zebra/e"]);
    const pairs = await Promise.all(guarded.map(({ key }) => client.get(key)));
    expect(pairs.map((pair) => pair?.value)).toEqual(["2", "v", "theirs"]);
    const large = [putOf("small"), putOf("large", "x".repeat(3 << 20))];
    await expect(checkPuts(connection, large, signal)).rejects.toThrow('the key "large" is refused');
  });

  test("space counts overwritten and deleted values since the compaction, also with a full store", async () => {
    for (let at = 0; at < 4; at++) await client.put("logs/hot", "x".repeat(100_000));
    await client.put("logs/\x1b[2J", "x".repeat(200_000));
    await client.delete("logs/\x1b[2J");
    await client.put("other", "");
    const { header } = await connection.call(rpcs.KVRange, { key: "a" });
    const alarm = { memberID: header?.memberId ?? 0n, alarm: 1 };
    await connection.call(rpcs.MaintenanceAlarm, { ...alarm, action: 1 });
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
    await connection.call(rpcs.MaintenanceAlarm, { ...alarm, action: 2 });
  });

  test("a new key is refused if it exists with the same value", async () => {
    expect(await writePuts(connection, [putOf("zebra/b", "1")], signal)).toEqual(["zebra/b"]);
  });

  test("an import whose answer is lost does not bring back a key that another client has deleted", async () => {
    const relay = await LossyRelay.start([site.member.clientPort]);
    void relay.lose("answer", "do this once");
    const skipped = writePuts(site.connectAs("root", relay.endpoints[0]), [putOf("logs/job", "do this once")], signal);
    await eventually(() => client.get("logs/job")).toBeDefined();
    await client.delete("logs/job");
    relay.cut();
    expect([await skipped, await client.get("logs/job")]).toEqual([[], undefined]);
  });

  test("a full store refuses a save and the check of an import, and neither may have been applied", async () => {
    const alarm = { memberID: 1n, alarm: 1 };
    await connection.call(rpcs.MaintenanceAlarm, { ...alarm, action: 1 });
    onTestFinished(async () => void (await connection.call(rpcs.MaintenanceAlarm, { ...alarm, action: 2 })));
    const refusal = { reason: "noSpace", mayBeApplied: false };
    await expect(commit(connection, [{ ...putOf("full"), seen: 0 }], signal)).rejects.toMatchObject(refusal);
    await expect(checkPuts(connection, [putOf("full")], signal)).rejects.toMatchObject(refusal);
  });

  test("a user sees the keys that the roles allow, also after a change of them", async () => {
    const { access } = client;
    await addUsers(client, "root", "ann");
    await access.allow("ann", { level: "read", range: { prefix: "zebra/" } });
    await access.allow("ann", { level: "readwrite", range: { from: "zebra/c", to: "zz" } });
    await access.allow("ann", { level: "read", range: "other" });
    await access.allow("ann", { level: "write", range: { prefix: "many/" } });
    await access.enable();
    const ann = site.connectAs("ann");
    const index = indexOf("ann", ann);
    const entries = [{ key: "other" }, { key: "zebra/", count: 4 }];
    const top = eventually(() => index.tree("/", TOP, signal));
    await top.toMatchObject({ state: "complete", isRestricted: true, listings: [{ entries }] });
    expect((await rowsOf("--user=ann:pw"))[0]).toEqual(["", 5, 1]);
    await expect(space("--user=ann:pw", "many/")).rejects.toThrow("permission denied");
    const puts = [putOf("zebra/x"), putOf("zebra/a")];
    await expect(checkPuts(ann, puts, signal)).rejects.toThrow(/"zebra\/a" is refused.*permission denied/);
    await access.allow("ann", { level: "read", range: { prefix: "logs/" } });
    await top.toMatchObject({ listings: [{ entries: [{ key: "logs/" }, ...entries] }] });
  });
});
