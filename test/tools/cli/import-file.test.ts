import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { jsonExport } from "../../../src/tools/cli/key-files/export-file.ts";
import { readImportFile } from "../../../src/tools/cli/key-files/import-file.ts";
import { ABSENT, batchesOf, type Present, planImport } from "../../../src/tools/cli/key-files/import-plan.ts";
import { Random } from "../../simulator/random.ts";

const read = (text: string) => readImportFile(Buffer.from(text), "");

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
  const files = [Buffer.from(ETCDCTL), Buffer.from(`\ufeff${ETCDCTL}`), wide, Buffer.from(wide).swap16()];
  const pairs = [
    { key: "\xff\0", value: "MQ==" },
    { key: "b", value: "" },
  ];
  for (const file of files) expect(readImportFile(file, "")).toMatchObject({ entries: pairs, incomplete: undefined });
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
  ['{"header":{},"kvs":1}', '"kvs" (line 1) is no list'],
  ['{"prefix":1,"kvs":[]}', '"prefix" (line 1) is not in base64'],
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

test("warns of missing keys and lost leases", () => {
  expect(
    planOf('{"kvs":[{"key":"YQ==","value":"","lease":7587869000000000001}],"more":true,"count":9}', true).warnings,
  ).toEqual([expect.stringContaining("only 1 of the 9 keys"), expect.stringContaining("1 key will lose the lease")]);
});

test("a file without values writes no key", () => {
  expect(() => planOf('{"kvs":[{"key":"YQ=="}]}')).toThrow("--keys-only");
  expect(planOf('{"header":{"revision":1}}').puts).toEqual([]);
});

test("an export fits only its own prefix, also if it has no keys", async () => {
  for (const keys of [["/app/prod/port"], []]) {
    const pairs = keys.map((key) => KeyValue.create({ key }));
    const file = Buffer.from(await text(jsonExport(Readable.from([pairs]), 1, "/app/prod/")));
    expect(readImportFile(file, "/app/prod/").entries.map(({ key }) => key)).toEqual(keys);
    for (const prefix of ["", "/app/", "/app/prod", "/app/prod/p", "/app/test/"])
      expect(() => readImportFile(file, prefix)).toThrow(`export of the prefix "/app/prod/", not of "${prefix}"`);
  }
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

const exportOf = (...values: string[]): string =>
  JSON.stringify({ kvs: values.map((value, at) => ({ key: btoa(`key${at}`), value, mod_revision: 2 })) });

test.each([
  "8080",
  "3600",
  "db01prod",
  "logLevel",
  "1h30m00s",
  "true",
  "INFO",
  "WARN",
  "prod",
  "Blue",
  "100m",
  "10MB",
  "eth0",
  "/tmp",
  "/var/log",
  "password",
])("refuses the typed text %s in place of base64, also for a new key and beside a binary value", (word) => {
  expect(() => planOf(exportOf("3q2+", word))).toThrow(`For the text ${word}, write "${btoa(word)}"`);
});

test("refuses a typed key, and warns of other words that may be text", () => {
  expect(() => planOf('{"kvs":[{"key":"port","value":"YWJj"}]}')).toThrow('"port" in line 1');
  expect(planOf('{"kvs":[{"key":"YQ==","value":"a1b2"}]}').warnings).toEqual([
    expect.stringContaining("line 1 may have typed text"),
  ]);
  expect(planOf(exportOf("a1b2")).warnings).toEqual([]);
  expect(planOf(exportOf("a1b2"), false, { key0: { ...ABSENT, modRevision: 2, isText: true } }).warnings).toHaveLength(
    1,
  );
});

test("bytes that look like a word are accepted from a dump, with the advised escape, and if the key has them already", async () => {
  const pairs = ["8080", "true", "AAAB"].map((word) =>
    KeyValue.create({ key: word, value: Buffer.from(word, "base64") }),
  );
  const dumped = await text(jsonExport(Readable.from([pairs]), 1, ""));
  expect(JSON.parse(dumped).kvs.map(({ value }: { value: string }) => value)).toEqual(["8080", "true", "AAAB"]);
  expect(planOf(dumped)).toMatchObject({
    puts: [{ value: "8080" }, { value: "true" }, { value: "AAAB" }],
    warnings: [],
  });
  expect(() => planOf(exportOf("8080"))).toThrow('For these bytes, write "\\u0038080".');
  expect(planOf(exportOf("8080").replace("8080", "\\u0038080")).puts).toMatchObject([{ value: "8080" }]);
  expect(planOf(exportOf("8080"), false, { key0: { ...ABSENT, modRevision: 2, isSame: true } }).unchanged).toBe(1);
});

test("a dump of an earlier release with many short random values is accepted", () => {
  const random = new Random("short values");
  const values = Array.from({ length: 5_000 }, () =>
    btoa(String.fromCharCode(...[0, 0, 0].map(() => random.below(256)))),
  );
  expect(planOf(exportOf(...values)).puts).toHaveLength(values.length);
});
