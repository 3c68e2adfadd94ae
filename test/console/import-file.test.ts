import { expect, test } from "vitest";
import { batchesOf, readImportFile } from "../../src/console/page/keys/import-file.ts";

const read = (text: string) => readImportFile(Buffer.from(text));

const ETCDCTL = `{"header":{"cluster_id":14841639068965178418,"revision":3},"kvs":[
{"key":"/wA=","create_revision":2,"mod_revision":2,"version":1,"value":"MQ=="},{"key":"Yg==","version":1}],"count":2}`;

test("reads etcdctl's output in the encodings that shells write", () => {
  const wide = Buffer.from(`\ufeff${ETCDCTL}\r\n`, "utf16le");
  const files = [
    Buffer.from(ETCDCTL),
    Buffer.from(`\ufeff${ETCDCTL}`),
    wide,
    wide.subarray(2),
    Buffer.from(wide).swap16(),
  ];
  const pairs = [
    { key: "\xff\0", value: "MQ==" },
    { key: "b", value: "" },
  ];
  for (const file of files) expect(readImportFile(file)).toEqual({ pairs, warnings: [] });
});

test.each([
  ["", "The file is empty."],
  [ETCDCTL.slice(0, -12), "not valid JSON"],
  ["[]", "no JSON object"],
  ['{"a":"1"}', 'no list "kvs"'],
  ['{"header":{}}', "contains no keys"],
  ['{"kvs":[{"key":"YQ=="},null]}', 'Entry 2 of "kvs" is no object'],
  ['{"kvs":[{"value":"YQ=="}]}', "has no key"],
  ['{"kvs":[{"key":"/app/a"}]}', "key that is not in base64"],
  ['{"kvs":[{"key":"YQ==","value":null}]}', "value that is not in base64"],
  ['{"kvs":[{"key":"YQ==","Value":"YQ=="}]}', 'unknown field "Value"'],
  ['{"kvs":[{"key":"YQ=="},{"key":"YQ=="}]}', "same key as entry 1"],
])("refuses %j", (text, message) => {
  expect(() => read(text)).toThrow(message);
});

test("warns of missing keys, missing values and leases", () => {
  expect(read('{"kvs":[{"key":"YQ==","lease":7587869000000000001}],"more":true,"count":9}').warnings).toEqual([
    expect.stringContaining("only 1 of the 9 keys"),
    expect.stringContaining("--keys-only"),
    expect.stringContaining("had a lease (1)"),
  ]);
});

test("batches keep to the default limits of a transaction", () => {
  const sizes = (lengths: readonly number[]): number[] =>
    [...batchesOf(lengths.map((length) => ({ key: "k", value: "A".repeat(length) })))].map(({ length }) => length);
  expect(sizes(new Array(300).fill(4))).toEqual([128, 128, 44]);
  expect(sizes([1_000_000, 4, 4, 700_000])).toEqual([1, 2, 1]);
});

test("warns of typed words that happen to be base64, but not of binary values in an export", () => {
  expect(read('{"kvs":[{"key":"YQ==","value":"8080"},{"key":"port","value":"YWJj"}]}').warnings).toEqual([
    expect.stringMatching(/"8080" becomes the bytes \\xf3O4.*"ODA4MA==".* 1 more/),
  ]);
  expect(read('{"kvs":[{"key":"YQ==","value":"8080","mod_revision":2}]}').warnings).toEqual([]);
});
