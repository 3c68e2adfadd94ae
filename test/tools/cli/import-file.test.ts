import { expect, test } from "vitest";
import { readImportFile } from "../../../src/tools/cli/key-files/import-file.ts";
import { ABSENT, batchesOf, type Present, planImport } from "../../../src/tools/cli/key-files/import-plan.ts";

const read = (text: string) => readImportFile(Buffer.from(text));

const planOf = (text: string, withLeased = false, present: Record<string, Present> = {}) =>
  planImport(read(text), new Map(Object.entries(present)), { withLeased });

/** As the console of Quorate 0.6 writes it, with keys that have a lease. */
const EXPORT = `{"header":{"revision":3},"kvs":[
{"key":"YQ==","value":"MQ==","create_revision":2,"mod_revision":2,"version":1},
{"key":"Yg==","value":"","create_revision":3,"mod_revision":3,"version":1,"lease":7587869000000000001}
],"count":2}
`;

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
  for (const file of files) expect(readImportFile(file)).toMatchObject({ entries: pairs, incomplete: undefined });
});

test.each([
  ["as it is", EXPORT],
  ["with CR LF", EXPORT.replaceAll("\n", "\r\n")],
  ["with CR", EXPORT.replaceAll("\n", "\r")],
  ["with empty lines and spaces", `\n${EXPORT.replaceAll("\n", " \t\n\n")}`],
  ["indented", JSON.stringify(JSON.parse(EXPORT), undefined, "\t")],
  ["with escapes", EXPORT.replaceAll("=", "\\u003d")],
  ["with numbers as strings", EXPORT.replaceAll(/:(\d+)/g, ':"$1"')],
])("reads an export %s, and skips the key that had a lease", (_, text) => {
  expect(planOf(text)).toMatchObject({ puts: [{ key: "a", value: "MQ==" }], skipped: 1, warnings: [] });
});

test.each([
  ["", "The file is empty."],
  [ETCDCTL.slice(0, -12), "not valid JSON"],
  ["[]", "no JSON object"],
  ['{"a":"1"}', 'no list "kvs"'],
  ['{"header":{}}', "contains no keys"],
  ['{"kvs":[{"key":"YQ=="},null]}', 'Entry 2 of "kvs" (line 1) is no object'],
  ['{"kvs":[{"value":"YQ=="}]}', "has no key"],
  ['{"kvs":[{"key":"/app/a"}]}', "key that is not in base64"],
  ['{"kvs":[{"key":"YQ==","value":null}]}', "value that is not in base64"],
  ['{"kvs":[{"key":"YQ==","Value":"YQ=="}]}', 'unknown field "Value"'],
  ['{"kvs":[{"key":"YQ=="},{"key":"YQ=="}]}', "same key as entry 1"],
  [EXPORT.replace("Yg==", "YQ=="), "(line 3) has the same key as entry 1 (line 2)"],
  [
    EXPORT.replace('"MQ=="', '"blue!"'),
    '(line 2) has a value that is not in base64. For the text blue!, write "Ymx1ZSE="',
  ],
  [EXPORT.replace('"value":""', '"value":"","value":"MQ=="'), 'Line 3 repeats the field "value"'],
  [EXPORT.replace('"count":2', '"kvs":[]'), 'Line 4 repeats the field "kvs"'],
  [EXPORT.replace(/.*Yg==.*\n/, ""), "line 2 has a comma before ]"],
  [EXPORT.replace("1},", "1}"), "line 3 has"],
  [EXPORT.replace("\n", "\n<<<<<<< HEAD\n"), "line 2 has `<<<<<<< HEAD`"],
  [EXPORT + EXPORT, "line 5 has"],
])("refuses %j", (text, message) => {
  expect(() => read(text)).toThrow(message);
});

test("an export that is cut anywhere is refused", () => {
  for (let end = 0; end < EXPORT.trimEnd().length; end++) {
    expect(() => read(EXPORT.slice(0, end))).toThrow(/empty|line \d/);
  }
});

test("warns of missing keys, missing values and lost leases", () => {
  expect(planOf('{"kvs":[{"key":"YQ==","lease":7587869000000000001}],"more":true,"count":9}', true).warnings).toEqual([
    expect.stringContaining("only 1 of the 9 keys"),
    expect.stringContaining("--keys-only"),
    expect.stringContaining("1 key will lose the lease"),
  ]);
});

test("a skipped entry still keeps its key from deletion", () => {
  const present = new Map([["b", { ...ABSENT, modRevision: 9 }]]);
  expect(planImport(read(EXPORT), present, { withLeased: false, deletes: true }).deletions).toEqual([]);
});

test("batches keep to the default limits of a transaction", () => {
  const sizes = (lengths: readonly number[]): number[] =>
    [...batchesOf(lengths.map((length) => ({ key: "k", value: "A".repeat(length) })))].map(({ length }) => length);
  expect(sizes(new Array(300).fill(4))).toEqual([128, 128, 44]);
  expect(sizes([1_000_000, 4, 4, 700_000])).toEqual([1, 2, 1]);
});

test("warns of typed words that happen to be base64, but not of binary values in an export", () => {
  expect(planOf('{"kvs":[{"key":"YQ==","value":"8080"},{"key":"port","value":"YWJj"}]}').warnings).toEqual([
    expect.stringMatching(/"8080" in line 1 becomes the bytes \\xf3O4.*"ODA4MA==".* 1 more/),
  ]);
  const edited = '{"kvs":[{"key":"YQ==","value":"8080","mod_revision":2}]}';
  expect(planOf(edited).warnings).toEqual([]);
  expect(planOf(edited, false, { a: { ...ABSENT, modRevision: 2, isText: true } }).warnings).toHaveLength(1);
});
