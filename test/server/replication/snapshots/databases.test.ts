import { createHash, randomBytes } from "node:crypto";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { errors } from "../../../../src/api/errors.ts";
import { Observer } from "../../../../src/platform/metrics/observer.ts";
import { DEFAULT_LIMITS } from "../../../../src/server/config/limits.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { type DatabaseFile, Databases } from "../../../../src/server/replication/snapshots/databases.ts";
import { ThreadedHash } from "../../../../src/server/replication/snapshots/threaded-hash.ts";
import { checkBolt } from "../../../../storage/bbolt/check.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import { revisionKey } from "../../../../storage/schema.ts";
import { boltFile, rowsOf } from "../../../support/bolt-files.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { gate } from "../../member/fakes.ts";
import { WatchedStore } from "./watched-store.ts";

const ROWS = 300;
const NEVER = new AbortController().signal;

let store: WatchedStore;
let databases: Databases;
const env = new FakeEnv();
const machine = { appliedIndex: 1 };

beforeEach(() => {
  store = new WatchedStore();
  const { backend } = store;
  for (let i = 0; i < ROWS; i++) backend.put("key", revisionKey(i + 2, 0), Buffer.alloc(1_000, i));
  databases = new Databases({
    scope: new Scope(env),
    env,
    log: silent,
    observer: new Observer(),
    backend,
    machine,
    limits: DEFAULT_LIMITS,
  });
});

async function readAll(file: DatabaseFile) {
  const all: Buffer[] = [];
  const remaining: number[] = [];
  for (let piece = await file.next(); piece !== undefined; piece = await file.next()) {
    all.push(Buffer.from(piece.bytes));
    remaining.push(piece.remainingBytes);
  }
  return { pieces: all, remaining };
}

describe("N-7: the store as a database file", () => {
  test("pieces of 32768 bytes, each with the number of bytes after it, then the SHA-256, of the store at the time of the call", async () => {
    const file = await databases.open(NEVER);
    store.backend.put("key", revisionKey(ROWS + 2, 0), Buffer.from("later"));
    const { pieces, remaining } = await readAll(file);
    await file.close();
    const digest = pieces.at(-1);
    const data = Buffer.concat(pieces.slice(0, -1));
    expect(digest).toEqual(createHash("sha256").update(data).digest());
    expect(pieces.slice(0, -2).every(({ length }) => length === 32_768)).toBe(true);
    let left = data.length;
    expect(remaining).toEqual([...pieces.slice(0, -1).map(({ length }) => (left -= length)), 0]);
    const bolt = boltFile(data);
    await checkBolt(bolt);
    expect(await rowsOf(await openBolt(bolt), "key")).toHaveLength(ROWS);
    expect([store.opened, store.closed]).toEqual([1, 1]);
  });

  test("it pauses for 2 ms after 1 ms of work, but only while entries are applied", async () => {
    const file = await databases.open(NEVER);
    const pauseAfter = async (workMs: number): Promise<number> => {
      env.jump(workMs);
      const askedAt = env.now();
      const given = file.next().then(() => env.now() - askedAt);
      await env.settle();
      if ((await Promise.race([given, Promise.resolve()])) === undefined) await env.advance(2);
      return await given;
    };
    const pauses = [await pauseAfter(5)];
    machine.appliedIndex++;
    for (const workMs of [1, 0.5, 0.5, 50]) pauses.push(await pauseAfter(workMs));
    expect(pauses).toEqual([0, 2, 0, 2, 0]);
    await file.close();
  });

  test("the number of open files is limited; a file that is closed early makes room", async () => {
    const files = await Promise.all(Array.from({ length: DEFAULT_LIMITS.openDatabases }, () => databases.open(NEVER)));
    await files[0]?.next();
    await expect(databases.open(NEVER)).rejects.toBe(errors.tooManyRequests);
    await Promise.all([files[0]?.close(), files[0]?.close()]);
    const next = await databases.open(NEVER);
    await Promise.all([next, ...files].map((file) => file.close()));
    expect(store.closed).toBe(store.opened);
  });

  test("a caller that goes during the first read of the store leaves nothing open", async () => {
    const gone = new AbortController();
    store.onRead = () => gone.abort(errors.canceled);
    await expect(databases.open(gone.signal)).rejects.toBe(errors.canceled);
    expect([store.opened, store.closed]).toEqual([1, 1]);
  });

  test("a failed read is reported, and leaves nothing open", async () => {
    store.onRead = () => Promise.reject(new Error("the disk"));
    await expect(databases.open(NEVER)).rejects.toThrow("the disk");
    store.onRead = () => undefined;
    const file = await databases.open(NEVER);
    store.onRead = () => Promise.reject(new Error("the disk"));
    await expect(readAll(file)).rejects.toThrow("the disk");
    await file.close();
    expect([store.opened, store.closed]).toEqual([2, 2]);
  });

  test("a stop closes all files, and further reads fail", async () => {
    const file = await databases.open(NEVER);
    await file.next();
    const [reading, slowDisk] = [gate(), gate()];
    store.onRead = () => {
      reading.open();
      return slowDisk;
    };
    const opening = databases.open(NEVER).catch((error: Error) => error);
    await reading;
    const stopping = databases.stop();
    await new Promise((resolve) => setImmediate(resolve));
    expect(store.closed).toBe(1);
    slowDisk.open();
    await stopping;
    expect([store.opened, store.closed]).toEqual([2, 2]);
    expect(await opening).toBe(errors.stopped);
    await expect(file.next()).rejects.toBe(errors.stopped);
    await expect(databases.open(NEVER)).rejects.toBe(errors.stopped);
  });
});

describe("the hash of a large file", () => {
  function large() {
    const { backend } = store;
    for (let i = 0; i < ROWS; i++) backend.put("key", revisionKey(ROWS + i + 2, 0), randomBytes(10_000));
    const log = { ...silent, warn: vi.fn() };
    const limits = { ...DEFAULT_LIMITS, threadedHashBytes: 1 << 20 };
    databases = new Databases({ scope: new Scope(env), env, log, observer: new Observer(), backend, machine, limits });
    onTestFinished(() => void vi.restoreAllMocks());
    return { log, start: vi.spyOn(ThreadedHash, "start"), close: vi.spyOn(ThreadedHash.prototype, "close") };
  }

  async function expectRightHash(file: DatabaseFile): Promise<void> {
    const { pieces } = await readAll(file);
    const digest = pieces.pop();
    expect(digest).toEqual(createHash("sha256").update(Buffer.concat(pieces)).digest());
  }

  test("one file at a time gets a thread, which ends with it", async () => {
    const { start, close } = large();
    for (const file of [await databases.open(NEVER), await databases.open(NEVER)]) await expectRightHash(file);
    await databases.stop();
    expect(start).toHaveResolvedTimes(1);
    expect(close).toHaveResolvedTimes(1);
  });

  test("the member computes it if the system refuses a thread", async () => {
    const { start, log } = large();
    start.mockRejectedValue(new Error("EAGAIN"));
    await expectRightHash(await databases.open(NEVER));
    expect(log.warn).toHaveBeenCalledOnce();
  });

  test("a caller that is faster than the thread overwrites nothing", async () => {
    const bytes = randomBytes(8 << 20);
    const hash = await ThreadedHash.start();
    onTestFinished(() => hash.close());
    await hash.update(bytes.subarray(0, 7));
    await hash.update(bytes.subarray(7));
    expect(await hash.digest()).toEqual(createHash("sha256").update(bytes).digest());
  });
});
