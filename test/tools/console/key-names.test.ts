import { describe, expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { type RangeRequest, RangeResponse } from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { wireKey } from "../../../src/client/key-range.ts";
import { PrefixSizes } from "../../../src/tools/cli/key-space/prefix-sizes.ts";
import { isBefore, RangeReader } from "../../../src/tools/cli/key-space/range-reader.ts";
import { prefixRange } from "../../../src/tools/cli/key-space/readable.ts";
import { KeyNames } from "../../../src/tools/console/keys/key-names.ts";
import { children, matches } from "../../../src/tools/console/keys/listing.ts";
import { Random } from "../../simulator/random.ts";

function namesOf(keys: readonly string[]): KeyNames {
  const names = new KeyNames();
  for (const key of keys) names.add(key);
  return names;
}

const random = new Random("key names");

const many = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));
const padded = (number: number): string => String(number).padStart(6, "0");

describe("the set of names", () => {
  test("has the same content as a Set after random changes, and gives its memory back", () => {
    const names = new KeyNames();
    const model = new Set<string>();
    for (let step = 0; step < 20_000; step++) {
      const key = many(1 + random.below(6), () => "\0a/\xff"[random.below(4)]).join("");
      for (const set of [names, model]) set[step % 3 === 0 ? "delete" : "add"](key);
    }
    const sorted = [...model].sort();
    expect(many(names.size, (at) => names.at(at))).toEqual(sorted);
    expect(sorted.map((key) => names.rank(key))).toEqual(sorted.map((_, at) => at));
    expect(children(names, "\xff", "", "").count).toBe(sorted.filter((key) => key.startsWith("\xff")).length);
    for (const key of sorted) names.delete(key);
    expect([names.size, names.memory < 4_000]).toEqual([0, true]);
  });

  test("lists folders with their counts, for any separator", () => {
    const names = namesOf(["a", "a/", "a/b", "a/c/d", "a//e", "b::c", "b::d", "\xff/\xff"]);
    expect(children(names, "", "/", "").entries).toEqual([
      ...[{ key: "a" }, { key: "a/", count: 4 }, { key: "b::c" }, { key: "b::d" }, { key: "\xff/", count: 1 }],
    ]);
    expect(children(names, "a/", "/", "").entries).toEqual([
      ...[{ key: "a/" }, { key: "a//", count: 1 }, { key: "a/b" }, { key: "a/c/", count: 1 }],
    ]);
    expect(children(names, "b", "::", "").entries).toEqual([{ key: "b::", count: 2 }]);
  });

  test("pages of a folder and of a search contain each key once", () => {
    const keys = many(1_050, (at) => `k${padded(at)}`);
    const names = namesOf(keys);
    for (const page of [
      (from: string) => children(names, "", "/", from),
      (from: string) => matches(names, "K0", from),
    ]) {
      const seen: string[] = [];
      for (let from: string | undefined = ""; from !== undefined; from = page(from).next) {
        seen.push(...page(from).entries.map(({ key }) => key));
      }
      expect([seen, page("").count]).toEqual([keys, 1_050]);
    }
  });

  test("a search ignores case, takes its text literally, and never matches across two keys", () => {
    const names = namesOf(["a.*", "aa", "aab", "b", wireKey("zÄrger"), "z\xe4"]);
    const found = (text: string): string[] => matches(names, text, "").entries.map(({ key }) => key);
    expect(found(".*")).toEqual(["a.*"]);
    expect(found("AA")).toEqual(["aa", "aab"]);
    expect(found("bb")).toEqual([]);
    expect(found(wireKey("äR"))).toEqual([wireKey("zÄrger")]);
    expect(found("\xe4")).toEqual(["z\xe4"]);
  });
});

describe("reading a range", () => {
  /** Counts as etcd does: all keys of each requested range. */
  function storeOf(keys: readonly string[]) {
    const names = namesOf(keys);
    const cost = { requests: 0, counted: 0 };
    const call = async (_: unknown, { key, rangeEnd, limit }: RangeRequest): Promise<RangeResponse> => {
      expect(isBefore(key, rangeEnd)).toBe(true);
      const first = names.rank(key);
      const count = (rangeEnd === "\0" ? names.size : names.rank(rangeEnd)) - first;
      cost.requests++;
      cost.counted += count;
      const kvs = many(Math.min(count, limit), (at) =>
        encode(KeyValue, KeyValue.create({ key: names.at(first + at) })),
      );
      return RangeResponse.create({ kvs, count, more: count > limit });
    };
    const options = { signal: new AbortController().signal, keysOnly: true };
    return { cost, reader: new RangeReader({ call } as unknown as Connection, prefixRange(""), options) };
  }

  const shapes: Record<string, (at: number) => string> = {
    numbers: (at) => `key-${padded(at)}`,
    "random bytes": () => many(8, () => String.fromCharCode(random.below(256))).join(""),
    folders: (at) => `/registry/pods/tenant-${at % 37}/a-long-name-of-a-deployment-${at}`,
    "highest bytes": (at) => `\xff\xff${"\0\xff"[at % 2]}${at}`,
  };

  test.each(Object.keys(shapes))("lets the member count each key only a few times: %s", async (shape) => {
    const keys = many(20_000, shapes[shape] as (at: number) => string).sort();
    const { reader, cost } = storeOf(keys);
    const seen: string[] = [];
    while (reader.position !== undefined) for (const { key } of await reader.read(20)) seen.push(key);
    expect(seen.join()).toBe(keys.join());
    // With the end of the whole range in each request, it would be 500 times.
    expect(cost.counted / keys.length).toBeLessThan(20);
    expect(cost.requests / (keys.length / 20)).toBeLessThan(4);
  });
});

describe("sizes of prefixes", () => {
  test("finds a large key among more keys than it can remember, and leaves out folders that add nothing", () => {
    const sizes = new PrefixSizes("", "/");
    for (let at = 0; at < 50; at++) sizes.addStored("/app/hot", 10_000);
    for (let at = 0; at < 30_000; at++) {
      sizes.addStored(`/app/small/${at}`, 10);
      sizes.addCurrent(`/app/small/${at}`, 10);
    }
    sizes.addCurrent("/app/hot", 10_000);
    expect(sizes.largest(20).map(Object.values)).toEqual([
      ["", false, 0, 30_001, 310_000, 490_000, 49],
      ["/app/", false, 1, 30_001, 310_000, 490_000, 49],
      ["/app/hot", true, 2, 1, 10_000, 490_000, 49],
      ["/app/small/", false, 2, 30_000, 300_000, 0, 0],
    ]);
  });
});
