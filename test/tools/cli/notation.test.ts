import { describe, expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { parseFlags } from "../../../src/tools/cli/flags.ts";
import { wordsOf } from "../../../src/tools/cli/keys/txn.ts";
import { durationText, parseInt64, parseUint64, quoted, unquoted } from "../../../src/tools/cli/terminal/go-text.ts";
import { jsonText, messageValue } from "../../../src/tools/cli/terminal/json.ts";
import { tableText } from "../../../src/tools/cli/terminal/table.ts";

describe("texts as Go writes and reads them", () => {
  test.each([
    ["plain", '"plain"'],
    ['a "b" \\ c', '"a \\"b\\" \\\\ c"'],
    ["\x07\b\f\n\r\t\v\0", '"\\a\\b\\f\\n\\r\\t\\v\\x00"'],
    ["für 日本 🙂", '"für 日本 🙂"'],
    ["\u200b\u00a0", '"\\u200b\\u00a0"'],
  ])("%j is quoted as %s, and read again", (text, expected) => {
    expect(quoted(Buffer.from(text))).toBe(expected);
    expect(unquoted(`${expected} rest`)).toEqual({ bytes: Buffer.from(text), rest: " rest" });
  });

  test("bytes that are no UTF-8 are escaped one by one", () => {
    expect(quoted(Buffer.from([0xff, 0x61, 0xe3, 0x81]))).toBe('"\\xffa\\xe3\\x81"');
    expect(unquoted('"\\xff\\141"')?.bytes).toEqual(Buffer.from([0xff, 0x61]));
    expect(unquoted('"no end')).toBeUndefined();
    expect(unquoted("no quotes")).toBeUndefined();
  });

  test.each([
    [0n, "0s"],
    [999n, "999ns"],
    [1_500n, "1.5µs"],
    [2_000_001n, "2.000001ms"],
    [5_000_000_000n, "5s"],
    [62_500_000_000n, "1m2.5s"],
    [3_600_000_000_000n, "1h0m0s"],
  ])("%s ns are %s", (nanoseconds, text) => expect(durationText(nanoseconds)).toBe(text));

  test("64-bit numbers keep all digits, and errors are those of Go", () => {
    expect(parseInt64("-9223372036854775808")).toBe(-9223372036854775808n);
    expect(parseUint64("ffffffffffffffff", 16)).toBe(18446744073709551615n);
    expect(() => parseInt64("9223372036854775808")).toThrow(
      'strconv.ParseInt: parsing "9223372036854775808": value out of range',
    );
    expect(() => parseUint64("-1")).toThrow('strconv.ParseUint: parsing "-1": invalid syntax');
    expect(() => parseInt64("ff")).toThrow("invalid syntax");
  });

  test("a line is split at spaces outside quotes", () => {
    expect(wordsOf(`put a "two words\\n" 'a "b"' c=d`)).toEqual(["put", "a", "two words\n", 'a "b"', "c=d"]);
  });
});

test("JSON has the names of the .proto files, exact numbers, and no default values", () => {
  const kv = { ...KeyValue.create({ key: "a\xff", value: Buffer.from("x"), version: 1 }), lease: 2n ** 62n + 1n };
  const header = { clusterId: 2n ** 64n - 1n, memberId: 1n, revision: 0, raftTerm: 2 };
  const response = { header, kvs: [encode(KeyValue, kv)], more: false, count: 1 };
  expect(jsonText(messageValue("etcdserverpb.RangeResponse", response))).toBe(
    '{"header":{"cluster_id":18446744073709551615,"member_id":1,"raft_term":2},' +
      '"kvs":[{"key":"Yf8=","version":1,"value":"eA==","lease":4611686018427387905}],"count":1}',
  );
  expect(jsonText({ text: "<a> & b", none: null })).toBe('{"text":"\\u003ca\\u003e \\u0026 b","none":null}');
});

test("cells of a table are on the right, below centered titles", () => {
  expect(tableText({ head: ["endpoint", "db_size"], rows: [["127.0.0.1:2379", "20 kB"]] })).toBe(`\
┌────────────────┬─────────┐
│    ENDPOINT    │ DB SIZE │
├────────────────┼─────────┤
│ 127.0.0.1:2379 │   20 kB │
└────────────────┴─────────┘
`);
});

describe("flags", () => {
  const known = [
    { name: "prefix", kind: "bool", help: "" },
    { name: "write-out", short: "w", kind: "text", help: "" },
    { name: "interactive", short: "i", kind: "bool", help: "" },
    { name: "limit", kind: "number", help: "" },
    { name: "endpoints", kind: "list", help: "" },
  ] as const;
  const parse = (...words: string[]) => parseFlags(known, words);

  test("may stand anywhere, in all of their forms", () => {
    const parsed = parse("a", "--prefix", "-w", "json", "b", "--limit=3", "--endpoints", "x,y", "--endpoints=z");
    expect(parsed?.args).toEqual(["a", "b"]);
    expect(parsed?.flags.bool("prefix")).toBe(true);
    expect(parsed?.flags.text("write-out")).toBe("json");
    expect(parsed?.flags.number("limit")).toBe(3n);
    expect(parsed?.flags.list("endpoints")).toEqual(["x", "y", "z"]);
    expect(parse("-iwjson")?.flags.text("write-out")).toBe("json");
    expect(parse("-w=table")?.flags.text("write-out")).toBe("table");
    expect(parse("--prefix=false")?.flags.bool("prefix")).toBe(false);
  });

  test("end at --", () => {
    expect(parse("a", "--", "--prefix", "-x")).toMatchObject({ args: ["a", "--prefix", "-x"], beforeDashes: 1 });
    expect(parse("a", "-")).toMatchObject({ args: ["a", "-"], beforeDashes: undefined });
  });

  test("ask for help", () => {
    expect(parse("a", "--help")).toBeUndefined();
    expect(parse("-h")).toBeUndefined();
  });

  test.each(["-h db1", "-hello", "-ih", "-h=x", "--help=a b"])("%s does not ask for help", (word) => {
    expect(() => parse("a", word)).toThrow(/unknown shorthand flag: 'h'|takes no value/);
  });

  test("end at the name of a program", () => {
    const job = ["pg_dump", "-h", "db1", "--limit=1", "--", "--help"];
    for (const before of [
      ["a", "--limit", "3"],
      ["--limit=3", "a", "--"],
    ]) {
      const parsed = parseFlags(known, [...before, ...job], { isStrict: true, programAt: 1 });
      expect([parsed?.args, parsed?.flags.number("limit")]).toEqual([["a", ...job], 3n]);
    }
    expect(parseFlags(known, ["a", "-h"], { isStrict: true, programAt: 1 })).toBeUndefined();
  });

  test("may follow a program in a script for etcdctl, but help may not", () => {
    expect(parseFlags(known, ["a", "job", "--prefix"], { programAt: 1 })?.args).toEqual(["a", "job"]);
    expect(() => parseFlags(known, ["a", "job", "-h", "db1"], { programAt: 1 })).toThrow("Put -- before");
  });

  test.each([
    ["--none", "unknown flag: --none"],
    ["-ix", "unknown shorthand flag: 'x' in -ix"],
    ["-h db1", 'Put -- before an argument that begins with "-".'],
    ["--limit", "flag needs an argument: --limit"],
    ["-w", "flag needs an argument: 'w' in -w"],
    ["--limit=x", 'invalid argument "x" for "--limit" flag: strconv.ParseInt: parsing "x": invalid syntax'],
    ["--prefix=x", 'invalid argument "x" for "--prefix" flag: strconv.ParseBool: parsing "x": invalid syntax'],
  ])("%s: %s", (word, message) => expect(() => parse(word)).toThrow(message));
});
