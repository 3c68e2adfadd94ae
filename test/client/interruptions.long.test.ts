import { once } from "node:events";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import {
  type Client,
  json,
  type Keys,
  LeaseLostError,
  put,
  type Turn,
  ValueError,
  type WatchOptions,
} from "../../src/client/exports.ts";
import { type TestCluster, testCluster } from "../../src/embed/test-cluster.ts";

const CLOSED = { name: "RequestError", code: "Canceled", message: "the client is closed", mayBeApplied: false };
const PATIENT = { timeout: 30_000 };

let cluster: TestCluster;
let db: Client;
const client = (): Client => cluster.connect({ timeoutMs: 60_000 });

beforeAll(async () => {
  cluster = await testCluster();
});
beforeEach(async () => {
  await cluster.reset();
  db = client();
});
afterAll(() => cluster.stop());

async function reasonOf({ signal }: Turn): Promise<unknown> {
  if (!signal.aborted) await once(signal, "abort");
  return signal.reason;
}

describe("a turn ends with a LeaseLostError", () => {
  test.for<[string, (turn: Turn) => unknown]>([
    ["its key is deleted", ({ key }) => db.delete(key)],
    ["its lease is revoked by another client", () => cluster.reset()],
    ["it is released", (turn) => turn.release()],
    ["its client is closed", () => db.close()],
  ])("when %s", async ([, end]) => {
    // Disposing of it afterwards throws no second error.
    await using leadership = await db.election("e").campaign("a");
    await end(leadership);
    await expect(leadership.proclaim("b")).rejects.toThrow(LeaseLostError);
    expect(await reasonOf(leadership)).toBeInstanceOf(LeaseLostError);
  });

  test("when its key is deleted while it waits", async () => {
    const held = await db.lock("l");
    const waiting = expect(db.lock("l")).rejects.toThrow(LeaseLostError);
    await expect.poll(() => db.count({ prefix: "l/" }), PATIENT).toBe(2);
    await db.delete({ prefix: "l/" });
    await waiting;
    expect(await reasonOf(held)).toBeInstanceOf(LeaseLostError);
  });
});

describe("a lease", () => {
  test("knows that its time is up after work that has blocked the program", async () => {
    const lease = await db.lease({ ttlSeconds: 2 });
    const end = performance.now() + 2_500;
    while (performance.now() < end);
    expect(lease.signal.aborted).toBe(true);
  });

  test("does not hide the error of a closed client when it is disposed of", async () => {
    const work = async (): Promise<void> => {
      await using lease = await db.lease();
      db.close();
      lease.signal.throwIfAborted();
    };
    await expect(work()).rejects.toMatchObject({ name: "LeaseLostError" });
  });
});

describe("while the queue of a client is long", () => {
  const BACKLOG = 4_000;

  test("the release of a lock does not overtake the writes of its holder", async () => {
    const other = client();
    const lock = await db.lock("order");
    const next = other.lock("order");
    const puts = Array.from({ length: BACKLOG }, (_, i) => db.put(`order-${i}`, ""));
    await lock.release();
    await next;
    // Requests that run at the same time can take effect in any order.
    expect(await other.count({ prefix: "order-" })).toBeGreaterThanOrEqual(BACKLOG - 256);
    await Promise.all(puts);
  });

  test("the holder of a lock notices its loss", async () => {
    const other = client();
    const holder = await other.lock("loss");
    const waiting = db.lock("loss");
    await holder.release();
    const lock = await waiting;
    let done = 0;
    const puts = Array.from({ length: BACKLOG }, (_, i) => db.put(`loss-${i}`, "").then(() => done++));
    await other.delete(lock.key);
    await reasonOf(lock);
    expect(done).toBeLessThan(BACKLOG);
    await Promise.all(puts);
  });
});

describe("a watch", () => {
  /** Revisions with one, three and two changes. Returns the revision before them. */
  async function write(): Promise<number> {
    const { revision } = await db.put("w/a", "");
    await db.transaction().do(put("w/b", ""), put("other", ""), put("w/c", ""), put("w/d", "")).commit();
    await db.delete({ from: "w/c" });
    await db.put("w/end", "");
    return revision - 1;
  }

  async function readChanges(count: number, options: WatchOptions) {
    const watch = await db.watch({ prefix: "w/" }, options);
    const seen: string[] = [];
    for await (const { key } of watch) if (seen.push(key.slice(2)) === count || key === "w/end") break;
    return { seen, watch };
  }

  test("counts a revision as soon as it has returned its last change", async () => {
    const after = await write();
    const revisions = [];
    for (let count = 1; count <= 7; count++)
      revisions.push((await readChanges(count, { after })).watch.revision - after);
    expect(revisions).toEqual([1, 1, 1, 2, 2, 3, 4]);
  });

  test.for([1, 2, 3, 5])("continues exactly after its position, with a break after each %i changes", async (count) => {
    let after: NonNullable<WatchOptions["after"]> = await write();
    const all: string[] = [];
    while (all.at(-1) !== "end" && all.length < 20) {
      const { seen, watch } = await readChanges(count, { after });
      all.push(...seen);
      after = JSON.parse(JSON.stringify(watch.position));
    }
    expect(all.join()).toBe("a,b,c,d,c,d,end");
  });

  test("returns nothing more after its signal, also of the same revision", async () => {
    const after = (await write()) + 1;
    const stop = new AbortController();
    const watch = await db.watch({ prefix: "w/" }, { after, signal: stop.signal });
    const loop = async (): Promise<void> => {
      for await (const _ of watch) stop.abort(new Error("enough"));
    };
    await expect(loop()).rejects.toThrow("enough");
    expect(watch.position).toEqual({ revision: after, changes: 1 });
  });

  test("returns nothing after close()", async () => {
    const watch = await db.watch({ prefix: "w/" }, { after: await write() });
    watch.close();
    expect(await watch[Symbol.asyncIterator]().next()).toMatchObject({ done: true });
  });

  test("continues after a value that it cannot read, within the same revision", async () => {
    const numbers = db.as(json<number>());
    const watch = await numbers.watch({ prefix: "w/" });
    await db.transaction().do(put("w/a", "1"), put("w/b", "{"), put("w/c", "3")).commit();
    const changes = watch[Symbol.asyncIterator]();
    expect((await changes.next()).value).toMatchObject({ key: "w/a" });
    await expect(changes.next()).rejects.toBeInstanceOf(ValueError);
    expect((await readChanges(1, { after: watch.position })).seen).toEqual(["c"]);
  });

  test.for(["5", 1.5, Number.NaN, -2, null, { revision: 1 }])("refuses to begin after %o", async (after) => {
    await expect(db.watch("a", { after: after as never })).rejects.toThrow(
      "`after` must be a revision or the position",
    );
  });

  test("ends with its client, and cannot begin afterwards", async () => {
    const [running, unused] = [await db.watch("a"), await db.watch("a")];
    const next = running[Symbol.asyncIterator]().next();
    const opening = db.watch("a");
    db.close();
    await expect(opening).rejects.toMatchObject(CLOSED);
    expect(await next).toMatchObject({ done: true });
    await expect(unused[Symbol.asyncIterator]().next()).rejects.toMatchObject(CLOSED);
    await expect(db.watch("a")).rejects.toMatchObject(CLOSED);
    await expect(db.election("e").leaders().next()).rejects.toMatchObject(CLOSED);
  });
});

describe("transact", () => {
  const never = new Promise<never>(() => undefined);

  test("ends with its signal or its client while the function is pending, and writes nothing", async () => {
    const stop = new AbortController();
    const aborted = db.transact(
      async (draft) => {
        draft.put("a", "1");
        await never;
      },
      { signal: stop.signal },
    );
    stop.abort(new Error("enough"));
    await expect(aborted).rejects.toThrow("enough");
    let calls = 0;
    await expect(db.transact(async () => calls++, { signal: stop.signal })).rejects.toThrow("enough");
    expect(calls).toBe(0);
    expect(await db.get("a")).toBeUndefined();

    const closed = db.transact(() => never);
    db.close();
    await expect(closed).rejects.toMatchObject(CLOSED);
  });

  test("reads that begin together see one revision", async () => {
    const keys = Array.from({ length: 30 }, (_, i) => `k${i}`);
    let isOver = false;
    const write = async (value: number): Promise<void> => {
      for (let next = value; !isOver; next += 4) {
        await db
          .transaction()
          .do(...keys.map((key) => put(key, String(next))))
          .commit();
      }
    };
    const writers = Promise.all([0, 1, 2, 3].map(write));
    const reader = client();
    const counts = [];
    for (let round = 0; round < 10; round++) {
      const values = await reader.transact((draft) => Promise.all(keys.map((key) => draft.get(key))));
      counts.push(new Set(values).size);
    }
    isOver = true;
    await writers;
    expect(new Set(counts)).toEqual(new Set([1]));
  });

  /** Returns how often the functions ran. */
  async function increment(writers: readonly Keys<string>[], times: number): Promise<number> {
    let attempts = 0;
    const write = async (writer: Keys<string>): Promise<void> => {
      for (let i = 0; i < times; i++) {
        await writer.as(json<number>()).transact(async (draft) => {
          attempts++;
          draft.put("n", ((await draft.get("n")) ?? 0) + 1);
        });
      }
    };
    await Promise.all(writers.map(write));
    expect((await db.get("n"))?.value).toBe(String(writers.length * times));
    return attempts;
  }

  test.for([
    { clients: 1, writers: 100, most: 200 },
    { clients: 1, writers: 10, most: 130 },
    { clients: 4, writers: 100, most: 400 },
  ])("100 increments by $writers writers of $clients clients take few attempts", async ({ clients, writers, most }) => {
    const all = Array.from({ length: clients }, client);
    const each = Array.from({ length: writers }, (_, i) => all[i % clients] as Client);
    expect(await increment(each, 100 / writers)).toBeLessThan(most);
  });

  test("a function that hangs after a conflict does not block others for ever, and a signal ends their wait", async () => {
    let attempts = 0;
    const stop = new AbortController();
    const hanging = db.transact(
      async (draft) => {
        if (++attempts > 1) await never;
        draft.put("n", `${await draft.get("n")}`);
        await db.put("n", "0");
      },
      { signal: stop.signal },
    );
    await expect.poll(() => attempts, PATIENT).toBe(2);
    const impatient = new AbortController();
    const queued = db.transact((draft) => draft.get("n"), { signal: impatient.signal });
    impatient.abort(new Error("no time"));
    await expect(queued).rejects.toThrow("no time");
    await increment([db, db, db], 1);
    stop.abort(new Error("enough"));
    await expect(hanging).rejects.toThrow("enough");
  });
});
