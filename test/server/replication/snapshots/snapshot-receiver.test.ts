import { beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { Observer } from "../../../../src/platform/metrics/observer.ts";
import { stateFiles } from "../../../../src/server/datadir/files/state-files.ts";
import { OutgoingStore } from "../../../../src/server/datadir/files/store-file.ts";
import type { SnapshotMessage } from "../../../../src/server/peer/transport.ts";
import { formatAnswer, receivedIn } from "../../../../src/server/replication/snapshots/snapshot-format.ts";
import { SnapshotReceiver } from "../../../../src/server/replication/snapshots/snapshot-receiver.ts";
import type { Backend, Bucket } from "../../../../storage/backend.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import { readWholeFile } from "../../../../storage/disk/files.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import {
  CONF_STATE,
  CONSISTENT_INDEX,
  encodeUint64,
  leaseKey,
  memberKey,
  revisionKey,
  TERM,
} from "../../../../storage/schema.ts";
import { openMemoryStore } from "../../../../storage/store/memory-store.ts";
import { confStateJson, memberJson } from "../../../../storage/stored-json.ts";
import { contentOf, readAndClose } from "../../../storage/store-fixtures.ts";
import { type Row, sourceOf, writtenFile } from "../../../support/bolt-files.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { gate, memberOf, snapshotAt } from "../../member/fakes.ts";

const DIR = "/a/member";
const confState = { voters: [1n, 2n], learners: [] };

let env: FakeEnv;
let disk: MemoryDisk;
let observer: Observer;
let receiver: SnapshotReceiver;
let received: SnapshotMessage[];
let decided: boolean;

beforeEach(async () => {
  env = new FakeEnv();
  disk = new MemoryDisk();
  await disk.makeDirectory(DIR);
  observer = new Observer();
  received = [];
  decided = true;
  receiver = new SnapshotReceiver({
    env,
    observer,
    disk,
    log: silent,
    memberDir: DIR,
    openBackend: (path) => openMemoryStore({ disk, directory: path }),
    commitIndex: () => 10,
    onReceived: async (message) => {
      received.push(message);
      return decided;
    },
  });
});

function rowsOf(): Record<Bucket, readonly Row[]> & Record<string, readonly Row[]> {
  const pair = KeyValue.create({ key: "k", value: Buffer.from("v"), createRevision: 2, modRevision: 2, version: 1 });
  return {
    alarm: [],
    auth: [],
    authRoles: [],
    authUsers: [],
    cluster: [],
    key: [[revisionKey(2, 0), encode(KeyValue, pair)]],
    lease: [],
    members: [[memberKey(1n), Buffer.from(memberJson(memberOf(1n)))]],
    members_removed: [],
    meta: [
      [CONF_STATE, Buffer.from(confStateJson(confState))],
      [CONSISTENT_INDEX, encodeUint64(25)],
      [TERM, encodeUint64(3)],
    ],
  };
}

/** Returns the error, if there is one. */
async function receive(rows: Record<string, readonly Row[]>, change?: (file: Buffer) => void): Promise<unknown> {
  const file = await writtenFile(sourceOf(rows));
  change?.(file);
  const chunks = [file.subarray(0, 5_000), file.subarray(5_000)];
  return receiver.receive(snapshotAt(20, 3), chunks as never).catch((error: unknown) => error);
}

const left = (): string[] => disk.paths().filter((path) => path.startsWith(DIR));

describe("a received snapshot", () => {
  test("Raft gets the position of the received state, and the state is saved under a name with that position", async () => {
    expect(await receive(rowsOf())).toBeUndefined();
    expect(received.map(({ snapshot }) => snapshot.metadata)).toEqual([{ index: 25, term: 3, confState }]);
    const named = `${DIR}/state-0000000000000003-0000000000000019`;
    expect(left()).toEqual([stateFiles(DIR).part, `${named}/000001.idx`, `${named}/000001.seg`, `${named}/table/rows`]);
  });

  test("leaves a copy of its keys of the v2 API", async () => {
    const key = { Path: "/1/k", Value: "v", ExpireTime: "0001-01-01T00:00:00Z" };
    const data = Buffer.from(JSON.stringify({ Root: { Children: { 1: { Children: { k: key } } } } }));
    const message = snapshotAt(20, 3);
    const chunks = [await writtenFile(sourceOf(rowsOf()))];
    await receiver.receive({ ...message, snapshot: { ...message.snapshot, data } }, chunks as never);
    expect(await readWholeFile(disk, `${DIR}/v2-store-20.json`)).toEqual(data);
  });

  test("is counted for its sender, and so is one that is refused", async () => {
    await receive(rowsOf());
    expect(await receive(rowsOf())).toMatchObject({ status: 503 });
    expect([...observer.receivedSnapshots]).toMatchObject([["2", { running: 0, succeeded: 1, failed: 1 }]]);
    expect(observer).toMatchObject({
      snapshotSaves: { count: 1 },
      snapshotSyncs: { count: 1 },
      isBuildingStore: false,
    });
  });

  test("a snapshot that Raft does not need leaves no files", async () => {
    decided = false;
    expect(await receive(rowsOf())).toBeUndefined();
    expect(left()).toEqual([]);
  });

  test.each<[string, Readonly<Record<string, readonly Row[]>>, RegExp]>([
    ["an invalid member", { members: [[memberKey(1n), Buffer.from("{")]] }, /no member could/],
    ["a removed member without an id", { members_removed: [["?", Buffer.of()]] }, /member id/],
    ["a lease without an id", { lease: [[leaseKey(1n).slice(1), Buffer.of()]] }, /lease id/],
    ["an invalid lease", { lease: [[leaseKey(1n), Buffer.of(0xff)]] }, /no member could/],
    ["a key that is not a revision", { key: [["key", Buffer.of()]] }, /the key 6b6579/],
    ["an invalid pair", { key: [[revisionKey(2, 0), Buffer.of(0xff)]] }, /pair is damaged/],
    ["no position", { meta: [] }, /there is no consistent_index/],
    ["an incomplete position", { meta: withMeta(CONSISTENT_INDEX, Buffer.of(1)) }, /has 1 bytes, not 8/],
    [
      "an earlier position",
      { meta: withMeta(CONSISTENT_INDEX, encodeUint64(19)) },
      /entry 19 of term 3, and was sent for one at entry 20 /,
    ],
    ["a later term", { meta: withMeta(TERM, encodeUint64(4)) }, /of term 4, and was sent in/],
    ["no voters", { meta: withMembers({ voters: [], learners: [1n] }) }, /possible membership/],
    ["a member in both lists", { meta: withMembers({ voters: [1n], learners: [1n] }) }, /possible membership/],
  ])("a file with %s is refused, and nothing of it remains", async (_, spoilt, why) => {
    expect(await receive({ ...rowsOf(), ...spoilt })).toMatchObject({
      status: 400,
      message: expect.stringMatching(why),
    });
    expect([received, left()]).toEqual([[], []]);
  });

  test("a file with a damaged page is refused with an error that names the page", async () => {
    const refused = await receive(rowsOf(), (file) => file.fill(0xff, 3 * 4_096, 3 * 4_096 + 16));
    expect(refused).toMatchObject({ status: 400, message: expect.stringMatching(/page 3/) });
    expect([received, left()]).toEqual([[], []]);
  });

  test("a full disk is reported as an error of this member", async () => {
    disk.before = ({ kind }) => {
      if (kind === "write") throw new Error("ENOSPC");
    };
    expect(await receive(rowsOf())).toMatchObject({ status: 500, message: "the snapshot could not be saved" });
    expect(received).toEqual([]);
  });
});

describe("a snapshot with segment files", () => {
  async function send(rows: Record<string, readonly Row[]>, change?: (file: Buffer) => void) {
    const store = await openMemoryStore({ disk: new MemoryDisk(), directory: "/sender" });
    await store.load(sourceOf(rows), () => undefined);
    store.put("key", revisionKey(3, 0), encode(KeyValue, KeyValue.create({ key: "only in memory" })));
    const { bytes, chunks } = await new OutgoingStore(store).prepare(new AbortController().signal, undefined, true);
    const all: Buffer[] = [];
    for await (const chunk of chunks) all.push(chunk);
    const file = Buffer.concat(all);
    expect([file.length, file.toString("latin1", 0, 19)]).toEqual([bytes, "quorate segments 5\n"]);
    change?.(file);
    const error = await receiver.receive(snapshotAt(20, 3), [file] as never).catch((error: unknown) => error);
    return { error, file, sent: await contentOf(store) };
  }

  test("is on the disk with all rows before Raft gets it", async () => {
    const { error, sent } = await send(rowsOf());
    expect([error, received.length]).toEqual([undefined, 1]);
    const directory = `${DIR}/state-0000000000000003-0000000000000019`;
    expect(await readAndClose(openMemoryStore({ disk: disk.crash(() => 0), directory }))).toEqual(sent);
  });

  test("is refused with an invalid pair or a damaged block, and nothing of it remains", async () => {
    const invalid = await send({ ...rowsOf(), key: [[revisionKey(2, 0), Buffer.of(0xff)]] });
    expect(invalid.error).toMatchObject({ status: 400, message: expect.stringMatching(/pair is damaged/) });
    const damaged = await send(rowsOf(), (file) => file.fill(0xff, 50, 51));
    expect(damaged.error).toMatchObject({ status: 400, message: expect.stringMatching(/wrong checksum at offset 0/) });
    expect([received, left()]).toEqual([[], []]);
  });

  test("is no database for a member that does not know this form", async () => {
    const { file } = await send(rowsOf());
    const saved = await disk.create("/saved");
    await saved.write(file, 0);
    await expect(openBolt(saved)).rejects.toThrow("is not a bbolt database");
  });
});

describe("after a transfer of segments that broke off", () => {
  const named = `${DIR}/state-0000000000000003-0000000000000019`;
  let sender: Backend;

  async function attempt(share: number): Promise<number> {
    const offered = receivedIn(formatAnswer(receiver.receivedFiles).headers ?? {});
    const { bytes, chunks } = await new OutgoingStore(sender).prepare(
      new AbortController().signal,
      undefined,
      true,
      offered,
    );
    async function* cut(): AsyncGenerator<Buffer> {
      let left = share * bytes;
      for await (const chunk of chunks) {
        left -= chunk.length;
        if (left < 0) throw new Error("the connection broke off");
        yield chunk;
      }
    }
    await receiver.receive(snapshotAt(20, 3), cut());
    return bytes;
  }

  beforeEach(async () => {
    sender = await openMemoryStore({ disk: new MemoryDisk(), directory: "/s", minSaving: 1, segmentBytes: 2 << 20 });
    const key = Array.from({ length: 60 }, (_, i): Row => {
      const pair = KeyValue.create({
        key: `k${i}`,
        value: Buffer.alloc(100_000, i),
        createRevision: i + 2,
        version: 1,
      });
      return [revisionKey(i + 2, 0), encode(KeyValue, pair)];
    });
    await sender.load(sourceOf({ ...rowsOf(), key }), () => undefined);
    await expect(attempt(0.7)).rejects.toMatchObject({ status: 500 });
  });

  test("the next one sends only the rest", async () => {
    expect(await attempt(1)).toBeLessThan(sender.inUseBytes / 2);
    const copy = openMemoryStore({ disk: disk.crash(() => 0), directory: named });
    expect(await readAndClose(copy)).toEqual(await contentOf(sender));
  });

  test("a bbolt file replaces the segments", async () => {
    expect(await receive(rowsOf())).toBeUndefined();
    expect(left().filter((path) => path.endsWith(".seg"))).toHaveLength(1);
    const rows = await readAndClose(openMemoryStore({ disk, directory: named }));
    expect(rows?.filter((line) => line.startsWith("key "))).toHaveLength(1);
  });

  test("they are removed if no other follows", async () => {
    expect(left()).not.toEqual([]);
    await env.advance(600_000);
    await receiver.stop();
    expect([left(), receiver.receivedFiles]).toEqual([[], []]);
  });

  test("they are removed too if their time ends while another transfer begins, which then fails", async () => {
    const [arrived, held] = [gate(), gate()];
    disk.before = ({ kind }) => {
      if (kind !== "create") return;
      arrived.open();
      return held.then(() => Promise.reject(new Error("EMFILE")));
    };
    const failing = expect(attempt(1)).rejects.toMatchObject({ status: 500 });
    await arrived;
    await env.advance(600_000);
    held.open();
    await failing;
    expect(left()).not.toEqual([]);
    await env.advance(600_000);
    await receiver.stop();
    expect(left()).toEqual([]);
  });
});

function withMeta(key: string, value: Buffer): readonly Row[] {
  return (rowsOf()["meta"] ?? []).map((row) => (row[0] === key ? [key, value] : row));
}

function withMembers(conf: typeof confState | { voters: bigint[]; learners: bigint[] }): readonly Row[] {
  return withMeta(CONF_STATE, Buffer.from(confStateJson(conf)));
}
