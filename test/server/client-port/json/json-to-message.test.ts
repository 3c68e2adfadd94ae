import { describe, expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { JsonSplitter, JsonTextError } from "../../../../src/server/client-port/json/json-text.ts";
import { messageOf } from "../../../../src/server/client-port/json/json-to-message.ts";
import { jsonOf } from "../../../../src/server/client-port/json/message-to-json.ts";

const RANGE = "etcdserverpb.RangeRequest";
const textOf = (name: string, message: Record<string, unknown>): string => [...jsonOf(name, message)].join("");
const bytes = (text: string): string => Buffer.from(text).toString("latin1");

describe("requests", () => {
  test("64-bit numbers keep every digit, as numbers and as strings", () => {
    for (const text of ["7587869999999999999", '"7587869999999999999"', "75878699999999999990e-1"]) {
      expect(messageOf("etcdserverpb.LeaseRevokeRequest", `{"ID":${text}}`)).toEqual({ ID: 7587869999999999999n });
    }
    expect(messageOf(RANGE, '{"limit":"9223372036854775807"}')).toMatchObject({ limit: Number.MAX_SAFE_INTEGER });
  });

  test.each([
    ["15", 15],
    ["1.50e1", 15],
    ['"1e2"', 100],
    ["1.0", 1],
    ["-0", 0],
    ["0e999999999", 0],
    ["null", 0],
  ])("the number %s", (text, limit) => {
    expect(messageOf(RANGE, `{"limit":${text}}`)).toMatchObject({ limit });
  });

  test("names in both spellings, names and numbers of enums; unknown fields are ignored, missing ones have defaults", () => {
    const text = '{"rangeEnd":"Yg==","sort_order":"DESCEND","sortTarget":3,"other":{"a":[{"b":"}\\""}, 1, null]}}';
    expect(messageOf(RANGE, text)).toMatchObject({
      key: "",
      rangeEnd: "b",
      sortOrder: 2,
      sortTarget: 3,
      limit: 0,
      serializable: false,
    });
    expect(messageOf(RANGE, '{"sort_order":"NEW", "\\u006bey" : "YQ=="}')).toMatchObject({ key: "a", sortOrder: 0 });
  });

  test.each(["NO_PUT", "noput", "", "constructor", "__proto__"])("the unknown enum name '%s' is left out", (name) => {
    const filters = (list: string) => messageOf("etcdserverpb.WatchCreateRequest", `{"filters":[${list}]}`)["filters"];
    expect(filters(`"${name}"`)).toEqual([]);
    expect(filters(`"NODELETE","${name}",0`)).toEqual([1, 0]);
    expect(messageOf(RANGE, `{"sort_order":"${name}"}`)["sortOrder"]).toBe(0);
  });

  test.each(["/+8=", "/+8", "_-8=", "_-8", "/+8=\\n\\n\\n\\n"])("the base64 %s", (text) => {
    expect(messageOf(RANGE, `{"key":"${text}"}`)).toMatchObject({ key: "\xff\xef" });
  });

  test("text in UTF-8 and with escapes", () => {
    const { name } = messageOf("etcdserverpb.AuthUserGetRequest", bytes('{"name":"ä\\n\\ud83d\\ude00€"}'));
    expect(name).toBe("ä\n😀€");
  });

  test("nested unions", () => {
    const text = '{"success":[{"requestPut":{"key":"YQ==","value":"/wA="}},{"request_range":{}}]}';
    const { success } = messageOf("etcdserverpb.TxnRequest", text) as { success: unknown[] };
    expect(success).toMatchObject([
      { request: { kind: "requestPut", value: { key: "a", value: Buffer.of(255, 0), lease: 0n } } },
      { request: { kind: "requestRange" } },
    ]);
  });

  // The gateway test compares many more with a real etcd.
  test.each([
    ['{"key":5}', "proto: (line 1:8): invalid value for bytes field key: 5"],
    ['{\n "key": "YQ="}', 'proto: (line 2:9): invalid value for bytes field key: "YQ="'],
    ['{"key":"_+8="}', 'proto: (line 1:8): invalid value for bytes field key: "_+8="'],
    [
      '{"limit":"9223372036854775808"}',
      'proto: (line 1:10): invalid value for int64 field limit: "9223372036854775808"',
    ],
    ['{"limit":1e999999999}', "proto: (line 1:10): invalid value for int64 field limit: 1e999999999"],
    ['{"range_end":"","rangeEnd":""}', 'proto: (line 1:17): duplicate field "rangeEnd"'],
    ["[]", "proto: syntax error (line 1:1): unexpected token ["],
  ])("%s is refused", (text, message) => {
    expect(() => messageOf(RANGE, text)).toThrow(new JsonTextError(message));
  });

  test("a deeply nested request is refused", () => {
    const text = `${'{"success":[{"request_txn":'.repeat(3_000)}{}${"}]}".repeat(3_000)}`;
    expect(() => messageOf("etcdserverpb.TxnRequest", text)).toThrow("exceeded max recursion depth");
  });
});

describe("a stream", () => {
  const VALUES = ['{"a":"}\\"{"}', '{"b":[{},-1.5e+3,[]]}', "{}", "-12", "true", '"\\u00e4"'];

  test("is split into values wherever its pieces end", () => {
    const text = `${VALUES.join(" \n")} 7`;
    for (let at = 0; at <= text.length; at++) {
      const splitter = new JsonSplitter();
      const found = [...splitter.push(text.slice(0, at)), ...splitter.push(text.slice(at))];
      expect([...found, splitter.end()].map((each) => each?.trim())).toEqual([...VALUES, "7"]);
      expect(splitter.end()).toBeUndefined();
    }
  });

  test.each([
    ["no", "invalid character 'o' in literal null (expecting 'u')"],
    ["{]", "invalid character ']' looking for beginning of object key string"],
    ['{"a":01}', "invalid character '1' after object key:value pair"],
    ["[1 2]", "invalid character '2' after array element"],
    ["-a", "invalid character 'a' in numeric literal"],
    ['"\n"', "invalid character '\\n' in string literal"],
    ['"\\x"', "invalid character 'x' in string escape code"],
    [bytes("é"), "invalid character 'Ã' looking for beginning of value"],
    ["[".repeat(10_001), "exceeded max depth"],
  ])("%j is refused", (text, message) => {
    expect(() => [...new JsonSplitter().push(text)]).toThrow(new JsonTextError(message));
  });

  test("a long value may arrive byte by byte", () => {
    const text = JSON.stringify("0123456789".repeat(100));
    const splitter = new JsonSplitter();
    expect([...text].flatMap((char) => [...splitter.push(char)])).toEqual([text]);
  });

  test("the end within a value is refused", () => {
    for (const text of ["{", '"', "nul", "1.", "[1"]) {
      const splitter = new JsonSplitter();
      expect([...splitter.push(text)]).toEqual([]);
      expect(() => splitter.end()).toThrow("unexpected EOF");
    }
  });
});

test("responses have etcd's names, 64-bit numbers as strings, bytes in base64, and no defaults", () => {
  const kv = KeyValue.create({ key: "a\xff", value: Buffer.from("v"), modRevision: 2 ** 40, lease: -9n });
  const header = { clusterId: 2n ** 64n - 1n, memberId: 0n, revision: 7, raftTerm: 0 };
  const response = { header, kvs: [encode(KeyValue, kv)], more: false, count: 1 };
  expect(textOf("etcdserverpb.RangeResponse", response)).toBe(
    '{"header":{"cluster_id":"18446744073709551615","revision":"7"},' +
      '"kvs":[{"key":"Yf8=","mod_revision":"1099511627776","value":"dg==","lease":"-9"}],"count":"1"}',
  );
  const alarms = { header: undefined, alarms: [{ memberID: 1n, alarm: 1 }] };
  expect(textOf("etcdserverpb.AlarmResponse", alarms)).toBe('{"alarms":[{"memberID":"1","alarm":"NOSPACE"}]}');
  expect(textOf("etcdserverpb.DefragmentResponse", { header: undefined })).toBe("{}");
});
