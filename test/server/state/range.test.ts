import { beforeAll, describe, expect, test, vi } from "vitest";
import { decode } from "../../../proto/codec.ts";
import {
  CompactionRequest,
  RangeRequestSortOrder as Order,
  type RangeRequest,
  RangeRequestSortTarget as Target,
} from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { errors } from "../../../src/api/errors.ts";
import { keys, pairs, Session, text } from "./harness.ts";

/** Revisions: a 2, b 3, c 4, a 5, "b" deleted 6, "b" again 7, d 8, c 9. */
async function store(): Promise<Session> {
  const session = await Session.open();
  session.put("a", "9");
  session.put("b", "5");
  session.put("c", "1");
  session.put("a", "7");
  session.delete("b");
  session.put("b", "5");
  session.put("d", "8");
  session.put("c", "3");
  return session;
}

describe("Range", () => {
  let session: Session;
  beforeAll(async () => {
    session = await store();
  });
  const everything = { rangeEnd: "\0" };
  const all = (options: Partial<RangeRequest> = {}) => session.range("a", { ...everything, ...options });

  const { ASCEND, DESCEND } = Order;
  test.each<[string, Partial<RangeRequest>, found: string, count: number, more?: true]>([
    ["a single key", { rangeEnd: "" }, "a=7", 1],
    ["a missing key", { key: "aa", rangeEnd: "" }, "", 0],
    ["the end is excluded", { rangeEnd: "c" }, "a=7 b=5", 2],
    ["an open end", { key: "b" }, "b=5 c=3 d=8", 3],
    ["all keys", { key: "\0" }, "a=7 b=5 c=3 d=8", 4],
    ["an end before the key", { key: "c", rangeEnd: "a", limit: 1 }, "", 0],
    ["an end at the key", { key: "b", rangeEnd: "b", limit: 1 }, "", 0],
    ["an old revision", { revision: 4 }, "a=9 b=5 c=1", 3],
    ["the revision of a delete", { revision: 6, limit: 2 }, "a=7 c=1", 2],
    ["a negative revision is the latest", { revision: -3 }, "a=7 b=5 c=3 d=8", 4],
    ["the current revision", { revision: 9 }, "a=7 b=5 c=3 d=8", 4],
    ["the first revision", { revision: 1 }, "", 0],
    ["a limit", { limit: 3 }, "a=7 b=5 c=3", 4, true],
    ["a limit that is just reached", { limit: 4 }, "a=7 b=5 c=3 d=8", 4],
    ["a negative limit", { limit: -1 }, "a=7 b=5 c=3 d=8", 4],
    ["a limit after a filter", { limit: 1, minModRevision: 7 }, "b=5", 4, true],
    ["filtered keys are not more", { limit: 1, minModRevision: 9 }, "c=3", 4],
    ["bounds are inclusive", { minModRevision: 7, maxModRevision: 8 }, "b=5 d=8", 4],
    ["a least create revision", { minCreateRevision: 4 }, "b=5 c=3 d=8", 4],
    ["two kinds of filters", { maxCreateRevision: 4, minModRevision: 9 }, "c=3", 4],
    ["a negative lower bound", { minModRevision: -5 }, "a=7 b=5 c=3 d=8", 4],
    ["a negative upper bound", { maxModRevision: -5 }, "", 4],
    ["a limit after sorting", { sortOrder: DESCEND, limit: 2 }, "d=8 c=3", 4, true],
    ["a limit after sorting by value", { sortOrder: ASCEND, sortTarget: Target.VALUE, limit: 1 }, "c=3", 4, true],
    ["all three", { sortOrder: DESCEND, sortTarget: Target.CREATE, limit: 1, maxModRevision: 7 }, "b=5", 4, true],
    ["all three, and no more", { sortOrder: DESCEND, limit: 2, minModRevision: 8 }, "d=8 c=3", 4],
    // Without an order or a filter, etcd sorts only the first pairs, one more than the limit.
    ["a target without an order", { sortTarget: Target.VALUE, limit: 1 }, "b=5", 4, true],
    ["the same by revision", { sortTarget: Target.MOD, limit: 1 }, "a=7", 4, true],
    ["the same with a filter", { sortTarget: Target.VALUE, limit: 1, minModRevision: 1 }, "c=3", 4, true],
    ["count_only ignores limit and filters", { countOnly: true, limit: 1, minModRevision: 100 }, "", 4],
    ["count_only at a revision", { countOnly: true, revision: 6 }, "", 2],
    ["count_only of a deleted key", { countOnly: true, revision: 6, key: "b", rangeEnd: "" }, "", 0],
    ["keys_only by value", { keysOnly: true, sortTarget: Target.VALUE, sortOrder: DESCEND }, "d= a= b= c=", 4],
  ])("R-1, R-2, R-4, R-5, R-6, R-7, R-8, H-2: %s", (...[, options, found, count, more = false]) => {
    const { kvs, ...rest } = all(options);
    expect({ found: pairs(kvs).join(" "), ...rest }).toMatchObject({ found, count, more, header: { revision: 9 } });
  });

  test("R-3: bytes compare unsigned", async () => {
    const bytes = await Session.open();
    for (const key of ["\xff", "a", "\x80", "a\0", "\x7f"]) bytes.put(key);
    expect(bytes.all()).toEqual(["a=", "a\0=", "\x7f=", "\x80=", "\xff="]);
    expect(keys(bytes.range("a", { rangeEnd: "\x80" }).kvs)).toBe("a a\0 \x7f");
  });

  test("R-4: revisions before the compact revision and after the current one are errors", async () => {
    const compacted = await store();
    compacted.answer({ compaction: CompactionRequest.create({ revision: 6 }) });
    expect(pairs(compacted.range("a", { revision: 6, ...everything }).kvs)).toEqual(["a=7", "c=1"]);
    for (const countOnly of [false, true]) {
      expect(() => compacted.range("a", { revision: 5, countOnly })).toThrow(errors.compacted);
      expect(() => compacted.range("a", { revision: 10, countOnly })).toThrow(errors.futureRevision);
    }
  });

  test("R-7: order by key, version, create, mod, value; NONE sorts ascending for all but the key", () => {
    const expected: [number, string][] = [
      [Target.KEY, "a b c d"],
      [Target.CREATE, "a c b d"],
      [Target.MOD, "a b d c"],
      [Target.VALUE, "c b a d"],
    ];
    for (const [sortTarget, ascending] of expected) {
      const found = (sortOrder: number) => keys(all({ sortTarget, sortOrder }).kvs);
      expect(found(Order.ASCEND)).toBe(ascending);
      expect(found(Order.NONE)).toBe(ascending);
      expect(found(Order.DESCEND)).toBe(ascending.split(" ").reverse().join(" "));
    }
    const versions = (sortOrder: number) =>
      all({ sortTarget: Target.VERSION, sortOrder }).kvs.map((kv) => {
        const { key, version } = decode(KeyValue, kv);
        return `${key}${version}`;
      });
    // Ties stay in the order of the keys, as etcd leaves them.
    expect(versions(Order.ASCEND)).toEqual(["b1", "d1", "a2", "c2"]);
    expect(versions(Order.DESCEND)).toEqual(["a2", "c2", "b1", "d1"]);
  });

  test("R-8: keys_only clears the value and keeps the rest", async () => {
    const leased = await Session.open();
    leased.grant(7n);
    leased.put("k", "old");
    leased.put("k", "value", { lease: 7n });
    const [kv] = leased.range("k", { keysOnly: true }).kvs.map((bytes) => decode(KeyValue, bytes));
    expect(kv).toMatchObject({ key: "k", createRevision: 2, modRevision: 3, version: 2, lease: 7n });
    expect(kv?.value.length).toBe(0);
    expect(text(leased.kv("k")?.value ?? new Uint8Array())).toBe("value");
  });

  test("R-9: a sort looks at every key of the range, a limit in key order at one more than it gives", () => {
    const { mvcc } = session.machine;
    const visit = mvcc.visit.bind(mvcc);
    const looked = (options: Partial<RangeRequest>): number => {
      let keysSeen = 0;
      const spy = vi.spyOn(mvcc, "visit").mockImplementation((key, end, revision, visitor) =>
        visit(key, end, revision, (version) => {
          keysSeen++;
          return visitor(version);
        }),
      );
      all({ limit: 1, ...options });
      spy.mockRestore();
      return keysSeen;
    };
    expect([looked({}), looked({ limit: 0 }), looked({ countOnly: true })]).toEqual([2, 4, 0]);
    expect(looked({ sortTarget: Target.MOD, sortOrder: Order.ASCEND })).toBe(4);
    // Without an order, the first pairs only.
    expect(looked({ sortTarget: Target.MOD })).toBe(3);
    expect([looked({ minModRevision: 1 }), looked({ minModRevision: 1_000 })]).toEqual([2, 4]);
    const backwards = vi.spyOn(mvcc, "visitBackwards");
    expect([looked({ sortOrder: Order.DESCEND }), backwards.mock.calls.length]).toEqual([0, 1]);
    backwards.mockRestore();
  });
});
