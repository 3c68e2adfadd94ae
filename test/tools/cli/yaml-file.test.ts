import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { parse, stringify } from "yaml";
import { YAML_LIMITS } from "../../../src/tools/cli/key-files/file-content.ts";
import { readImportFile } from "../../../src/tools/cli/key-files/import-file.ts";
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
    "<<",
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
  expect(await dump(values.map((value, at) => [`k${at}`, value]))).toBe(`k0: "08080"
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

test("a dump quotes each text that another reader would take for another type", async () => {
  const words = [
    ...["1.10", "0644", "8080", "20481_77310", "1234e56", "12:30", "0x1F", "0o17", "0b1", "-.inf", ".NaN"],
    ...["no", "Y", "ON", "true", "null", "~", "2027-01-04", "2027-01-04 10:00:00 +45", "<<", "="],
    ...["-0O17", "0X_1f", "1e1_0", "1,000", "yEs"],
  ];
  const pairs = words.map((word) => [word, word] as const);
  const file = await dump(pairs);
  expect(file).toBe(words.map((word) => `"${word}": "${word}"\n`).join(""));
  for (const version of ["1.1", "1.2"] as const) expect([...parse(file, { version, mapAsMap: true })]).toEqual(pairs);
  expect(await dump([["host", "10.0.0.7"]])).toBe("host: 10.0.0.7\n");
});

test.each([
  ["port: 8080 # the usual one\n", "8080"],
  ["port: 8080\n  #indented\n", "8080"],
  ['port: "8080" #1\n', "8080"],
  ["port: 8080\n---\n", "8080"],
  ["---\nport: 8080\n...\n--- # the end\n", "8080"],
  ["port: 8080  #default\n", "8080"],
  ["port: 8080\t#default\n", "8080"],
  ["port: 8080 #\n", "8080"],
  ["port: # the usual one\n  8080\n", "8080"],
  ["port:\n  8080\n", "8080"],
  ["port: >-\n  80\n  80\n", "80 80"],
  ["port: '80\n\n  80'\n", "80\n80"],
])("accepts %j", (content, value) => {
  expect(read(content)).toEqual([["port", value]]);
});

const JVM = "-Xms512m -Xmx2g -XX:+UseG1GC -XX:MaxGCPauseMillis=200 -Dfile.encoding=UTF-8 -Duser.timezone=UTC";
const NOTICE = "Note: we are doing some maintenance on Sunday morning, and the shop may be";
const URL = `https://example.com/${"a".repeat(60)}`;

test.each([
  [`jvm: ${JVM}\n  -Dlog.level=info\n`, `${JVM} -Dlog.level=info`],
  [`jvm: ${JVM}\n  - and more\n`, `${JVM} - and more`],
  [`notice: '${NOTICE}\n  slow.\n\n  Sorry.'\n`, `${NOTICE} slow.\nSorry.`],
  [`notice: "${NOTICE}\n  slow.\\t"\n`, `${NOTICE} slow.\t`],
  [`mirrors: ${URL}\n  ${URL}\n`, `${URL} ${URL}`],
])("reads %j, as PyYAML and libyaml wrap it", (content, value) => {
  expect(read(content)[0]?.[1]).toBe(value);
});

test("reads texts that are wrapped before the word that does not fit", () => {
  for (let length = 1; length < 120; length++) {
    const map = { ["k".repeat(length)]: `${JVM} ${JVM}`, notice: `${"n".repeat(length)} ${NOTICE} ${NOTICE}` };
    expect(read(stringify(map, { blockQuote: false }))).toEqual(Object.entries(map));
  }
});

test.each([
  ["a private key", `-----BEGIN OPENSSH PRIVATE KEY-----\n  ${"A".repeat(70)}\n  -----END OPENSSH PRIVATE KEY-----`],
  ["base64", `\n  ${"A".repeat(76)}\n  ${"A".repeat(76)}`],
  ["addresses", `\n  ${URL.slice(0, 50)}\n  ${URL.slice(0, 50)}`],
  ["items below a long value", `${URL}\n  - ${URL}`],
  ["public keys", `\n  ssh-ed25519 ${"A".repeat(68)} ann@host\n  ssh-ed25519 ${"A".repeat(68)} bob@host`],
  ["a key below a long value", `${JVM}\n db/port:5432`],
  ["a short line below a wrapped one", `${JVM}\n  one\n  two`],
])("does not join the typed lines of %s", (_, value) => {
  expect(() => read(`key: ${value}\n`)).toThrow("a value that continues in the next line");
});

test("a text that begins with a sign of YAML is stored as it was typed, or is refused", () => {
  const signs = [..."&*!|>%@`#-?:,[]{}<=~"];
  const texts = signs.flatMap((sign) =>
    ["", "x", "2", ...signs].flatMap((second) => ["", " y"].map((rest) => sign + second + rest)),
  );
  const misread = texts.filter((typed) => {
    try {
      return read(`key: ${typed}\n`)[0]?.[1] !== typed;
    } catch (error) {
      expect(String(error), typed).toMatch(/line 1/i);
      return false;
    }
  });
  expect(misread).toEqual([]);
});

test("the dump of no keys is accepted, however an editor saves it", async () => {
  const file = await dump([]);
  for (const save of Object.values(SAVINGS)) expect(read(save(file))).toEqual([]);
  expect(read(`# Settings\n${file}---\n`)).toEqual([]);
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
    ["---\n", "contains no keys"],
    ["{}\na: 1\n", "Line 2 is not valid YAML"],
    ["a: 1\ncert:\n  BEGIN\n  END\n", "Line 3 has a value that continues in the next line."],
    ["hosts: db1\n  - db2\n", "Line 1 has a value that continues"],
    ["db/host: db1\n\n db/port:5432\n", "Line 1 has a value that continues"],
    ['cert: "BEGIN\\\\\n  END"\n', "Line 1 has a value that continues"],
    ["cert: 'BEGIN\\\n  END'\n", "Line 1 has a value that continues"],
    ["a: 1\ntitle: Issue #42\n", "Line 2 has a # that may belong to the value."],
    ["topic: #general\n  news\n", "Line 1 has a # that may belong"],
    ["a: 1\nfooter: &copy; 2027 Shop\n", "Line 2 has an anchor (&) that no alias uses."],
    ["a: &x 1\nb: &x 2\nc: *x\n", "Line 1 has an anchor"],
    ["a: 1\n&b c: 2\n", "Line 2 has an anchor"],
    ["a: &x 1\n<<: *x\n", "Line 2 has <<, which merges maps"],
    ["<<: {a: 1}\n", "Line 1 has <<"],
    ["a: 1\n---\n---\nb: 2\n---\n", "Line 3 begins a second document."],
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
    ["a: *.example.com\n", "Line 1 has an alias (*)"],
    ["a: !x y\n", "Line 1 has a tag (!)"],
    ["a: ! y\n", "Line 1 has a tag (!)"],
    ["a: !!int 1\n", "Line 1 has a tag (!)"],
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

/** Enough for several parts. */
const MANY = Array.from({ length: 3_000 }, (_, at) => [`key${at}`, `value\n${at}`] as const);
const blockOf = (pairs: Pairs, entry: (key: string, value: string) => string): string =>
  pairs.map(([key, value]) => entry(key, value)).join("");
const quotedEntry = (key: string, value: string): string => `${key}: ${JSON.stringify(value)}\n`;

test.each([
  ["quotes", blockOf(MANY, quotedEntry)],
  ["comments", blockOf(MANY, (key, value) => `# before\n\n${quotedEntry(key, value)}  # after\n`)],
  ["blocks", blockOf(MANY, (key, value) => `? ${key}\n: |-\n  ${value.replace("\n", "\n  ")}\n`)],
  ["a directive", `%TAG !y! tag:yaml.org,2002:\n---\n${blockOf(MANY, (k, v) => `${k}: !y!binary ${btoa(v)}\n`)}...\n`],
  ["JSON", JSON.stringify(Object.fromEntries(MANY))],
  ["indented JSON", JSON.stringify(Object.fromEntries(MANY), undefined, 2)],
])("a long file with %s has the same keys as a short one", (_, content) => {
  expect(read(content)).toEqual(MANY);
});

test("anchors, repeated keys and mistakes are found across the parts of a long file", () => {
  const long = blockOf(MANY, quotedEntry);
  expect(read(`a: &x 1\n${long}b: *x\n`).at(-1)).toEqual(["b", "1"]);
  expect(() => read(`${long}key0: 1\n`)).toThrow('Line 3001 repeats the key "key0" of line 1.');
  expect(() => read(`${long}b:2\n${long}`)).toThrow("Line 3001 is not valid YAML");
  expect(() => read(`${long}---\n${long}`)).toThrow("Line 3001 begins a second document.");
  expect(() => read(`data:\n${long.replace(/^k/gm, "  k")}`)).toThrow("Line 2 has a nested map");
});
