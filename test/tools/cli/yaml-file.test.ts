import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { YAML_LIMITS } from "../../../src/tools/cli/key-files/file-content.ts";
import { readImportFile } from "../../../src/tools/cli/key-files/import-file.ts";
import { jointWarning, strayKeyAmong } from "../../../src/tools/cli/key-files/prefix-check.ts";
import { yamlExport } from "../../../src/tools/cli/key-files/yaml-export.ts";
import { bytesOf } from "../../../src/tools/cli/terminal/text.ts";
import { Random } from "../../simulator/random.ts";
import { effort } from "../../support/effort.ts";

/** Keys and values have one character for each byte. */
type Pairs = readonly (readonly [string, string])[];

const fileOf = (content: string | Buffer, prefix = "p/") => readImportFile(Buffer.from(content), prefix);
const read = (content: string | Buffer): Pairs =>
  fileOf(content).entries.map(({ key, value }) => [key.slice(2), atob(value)]);

function dump(pairs: Pairs): Promise<string> {
  const page = pairs.map(([key, value]) => ({ key: `other/${key}`, value: Buffer.from(value, "latin1") }));
  return text(yamlExport(Readable.from([page]), "other/"));
}

const SAVINGS: Readonly<Record<string, (file: string) => string | Buffer>> = {
  unchanged: (file) => file,
  "CR LF and a byte order mark": (file) => `\ufeff${file.replaceAll("\n", "\r\n")}`,
  CR: (file) => file.replaceAll("\n", "\r"),
  "UTF-16": (file) => Buffer.from(`\ufeff${file.replaceAll("\n", "\r\n")}`, "utf16le"),
  "no last line break": (file) => file.slice(0, -1),
  "empty lines at the end": (file) => `${file}\n\n`,
  "no blanks at the ends of lines": (file) => file.replace(/[^\S\n]+$/gm, ""),
  "a comment and a marker": (file) => `# Settings\n---\n${file}`,
};

const PIECES = [
  ..."abc01  \n\n\n\t\r:#-?,[]{}&*!|>'\"%@`\\<=~./".split(""),
  ...[
    "---",
    "...",
    ": ",
    " #",
    "<<<<<<< ",
    "=======",
    "!!binary ",
    "no",
    "null",
    '"kvs":[',
    "\0",
    "\x7f",
    "\x80",
    "\xff",
  ],
  ...["é", "😀", "\u0085", "\u00a0", "\u2028", "\u202e", "\ufeff", "\ufffd", "\uffff", "\u{e0001}"].map((char) =>
    bytesOf(char),
  ),
];

test("any keys and values come back byte for byte, however an editor saves the file", async () => {
  for (let seed = 0; seed < effort(400, 20_000); seed++) {
    const random = new Random(`yaml file ${seed}`);
    // Few kinds of piece in one file make their combinations frequent.
    const pieces = ["a", ...Array.from({ length: random.between(1, 5) }, () => random.pick(PIECES))];
    const bytes = () =>
      Array.from({ length: random.pick([0, 1, 2, 3, 5, 9, 9, 30, 30, 700]) }, () => random.pick(pieces)).join("");
    const pairs = [...new Map(Array.from({ length: 5 }, () => [bytes(), bytes()] as const))];
    const file = await dump(pairs);
    expect(file, `seed ${seed}`).not.toMatch(/(?![\n\t])[\p{Cc}\p{Cf}]/u);
    for (const [name, save] of Object.entries(SAVINGS))
      expect(read(save(file)), `seed ${seed}, ${name}`).toEqual(pairs);
  }
});

test("a dump has the simplest form of each value", async () => {
  const values = [
    "08080",
    "-v",
    "http://a:1/b#c",
    bytesOf("Köln"),
    "",
    "a: b",
    '{"a":1}',
    "a\n\n b\n",
    "a\nb",
    "a\r\n b",
    "\xf3O4",
  ];
  expect(await dump(values.map((value, at) => [`k${at}`, value]))).toBe(`k0: 08080
k1: -v
k2: http://a:1/b#c
k3: Köln
k4: ""
k5: "a: b"
k6: '{"a":1}'
k7: |
  a

   b
k8: |-
  a
  b
k9: "a\\r\\n\\
  \\ b"
k10: !!binary 8080
`);
});

test("each value is the text that was typed", () => {
  const values = ["no", "08080", "1.10", "1e3", "0x1f", "null", "~", "true", "2027-01-04", ".inf"];
  const file = values.map((value) => `${value}: ${value}\n`).join("");
  for (const start of ["", "%YAML 1.1\n---\n"])
    expect(read(start + file)).toEqual(values.map((value) => [value, value]));
  expect(read('{\n\t"kvs":1.10,\n\t"header": "{\\/\\ud83d\\ude00",\n\t"c": false\n}')).toEqual([
    ["kvs", "1.10"],
    ["header", bytesOf("{/😀")],
    ["c", "false"],
  ]);
  expect(read("a: &x 1 # why\nb: *x\nc: !!binary |\n  YW\n  Jj\n").map(([, value]) => value)).toEqual([
    "1",
    "1",
    "abc",
  ]);
});

test.each(
  [
    [" \n", "The file is empty."],
    ["# nothing\n", "contains no keys"],
    ["{}\n", "contains no keys"],
    ["a: 1\ndb:\n  port: 1\n", 'Line 3 has a nested map. Write each key with its whole path, as in "db/port: value".'],
    ['{"header":{"a":"1"}}', "Line 1 has a nested map"],
    [`a: "${"\\q".repeat(5_000_000)}"`, "Line 1 is not valid YAML"],
    [`a: |\n  1${"\n".repeat(YAML_LIMITS.lines)}`, "more than 2,000,000 lines"],
    ["a: {{ name }}\n", "Line 1 has a nested map"],
    ["a: 1\nb:\n- 1\n", 'Line 3 has a list. Write a key for each item, as in "b/1: value".'],
    ["- a: 1\n", "Line 1 has a list."],
    [`a: 1\nb: ${"[".repeat(100_000)}`, "Line 2 has a nested map or list."],
    ['a: 1\nb: 2\n"a": 1\n', 'Line 3 repeats the key "a" of line 1.'],
    ["a: 1\n!!binary YQ==: 1\n", 'Line 2 repeats the key "a"'],
    ["a: 1\nb:\n", 'The key "b" in line 2 has no value. Write "" for an empty value'],
    ["a: #fff\n", "has no value"],
    ["a: |\n", "has no value"],
    ['{"a":null}', "has no value"],
    ['{\n"a": "x", // note\n"b": "y"\n}', "not valid JSON: line 2"],
    ["# Settings\n{“a”: “b”}", "not valid JSON"],
    ["a: 1\n\ufeffb: 2\n", "Line 2 has the invisible character U+FEFF"],
    ["a\u00a0: 1\n", "Line 1 has the invisible character U+00A0"],
    [": 1\n", "Line 1 has a value without a key."],
    ["a: |\n  1\n<<<<<<< HEAD\n  2\n=======\n", "Line 3 has <<<<<<<, the marker of a merge conflict."],
    ["a=1\nb=2\n", "Line 1 has no key with a colon"],
    ["a: 1\nb:2\n", /Line 2 is not valid YAML.*Put a colon and a space after each key/],
    ["a: b: c\n", /Line 1 is not valid YAML.*in quotes/],
    ['a: "C:\\data"\n', /Line 1 is not valid YAML.*single quotes/],
    ["a: 1\n---\nb: 2\n", "Line 2 begins a second document."],
    ["a: *.example.com\n", "Line 1 has the alias *.example.com"],
    ["a: &x y\n", "Line 1 has the anchor &x, which no alias uses."],
    ["a: !x y\n", "Line 1 has the tag !x."],
    ["a: ! y\n", "Line 1 has the tag !."],
    ["a: !!int 1\n", "Line 1 has the tag !!int."],
    ["a: !!binary blue!\n", "Line 1 has !!binary before a text that is not in base64."],
    ['a: "\\ud800"\n', "Line 1 has half of a surrogate pair."],
    [Buffer.from("a: 1\r\nb: K\xf6ln\r\n", "latin1"), "Line 2 is not valid UTF-8."],
  ].map(([content, message]) => ({ content: content as string | Buffer, message: message as string | RegExp })),
)("refuses with $message", ({ content, message }) => {
  expect(() => read(content)).toThrow(message);
});

test("aliases and dumps have a limit", async () => {
  const aliases = Array.from({ length: 101 }, (_, at) => `k${at}: *x\n`).join("");
  expect(() => read(`a: &x ${"x".repeat(YAML_LIMITS.characters / 100)}\n${aliases}`)).toThrow(
    "Line 102 has an alias too many",
  );
  await expect(dump(new Array(YAML_LIMITS.keys + 1).fill(["a", "b"]))).rejects.toThrow("may have 300,000 keys");
});

test.each([
  ["/app/", "port: 1", "/app/db/host", false],
  ["/app", "/port: 1", "/app/db/host", false],
  ["/app", "/port: 1", "/app", false],
  ["/app", "/port: 1", "/app2/port", true],
  ["/app", "/port: 1", "/app.old", true],
  ["/app", "/port: 1\n2/port: 1", "/apple/port", true],
  ["/app", "port: 1", "/app/port", true],
  ["/app/", "/app/port: 1", "/app/port", true],
  ["app", ":port: 1", "app2:port", true],
  ["/app", "port: 1", "/apple", true],
  ["/app", '"": 1', "/apple", true],
  ["/", "db/port: 1", "/registry/pods", true],
  ["", "color: blue", "other:lock", true],
  ["/live/", "db/port: 1", "/live/app/db/port", true],
  ["node", "1: up", "node2", false],
  ["", "db/port: 1", "/registry/pods", true],
  ["", "db/port: 1", "db/host", false],
])("with the prefix %j and the file %j, the deletion of %s is refused: %s", (prefix, content, key, isRefused) => {
  const exists = (other: string): boolean => ["node1", "/app", "color"].includes(other);
  expect(strayKeyAmong([key], prefix, fileOf(content, prefix), exists)).toBe(isRefused ? key : undefined);
});

test.each([
  ["/app", "port: 1", 'give "/appport"'],
  ["/app/", "/port: 1", 'give "/app//port"'],
])("warns of the prefix %s with the file %j", (prefix, content, warning) => {
  const file = fileOf(content, prefix);
  const keys = file.entries.map(({ key }) => key);
  expect(jointWarning(keys, prefix, file)).toContain(warning);
});
