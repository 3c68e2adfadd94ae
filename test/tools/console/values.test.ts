import { pack } from "msgpackr";
import { describe, expect, test } from "vitest";
import {
  type EditedFormat,
  type Form,
  formOf,
  hexDump,
  valueFrom,
} from "../../../src/tools/console/page/values/forms.ts";
import { hunksOf, merge, mergeEdit } from "../../../src/tools/console/page/values/merge.ts";
import { decoded, formatOf, yamlProblem } from "../../../src/tools/console/values/formats.ts";
import { Random } from "../../simulator/random.ts";
import { CONFIG_MAP, field, kubernetesObject } from "./value-samples.ts";

const bytes = (value: string | Buffer): string => Buffer.from(value).toString("latin1");
const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(" ", ""), "hex");

describe("the text in the editor", () => {
  const texts = [
    "",
    "a\r\nb\r\n",
    "a\r\r\nb",
    "mixed\r\nends\nand\r",
    "\ufeffbom\n",
    '\ufeff{"a":1}',
    '{"big":12345678901234567890,"same":1,"same":1.0,"e":1E+2,"s":"\\u00e9\\/ ,{","none":[],"o":{}}',
    '{"a":1}\n',
    '{ "a": [1,\t2] }',
    "\0\x1b\u202eשלום😀",
    `${"[".repeat(50_000)}${"]".repeat(50_000)}`,
  ];

  test.each(["text", "json", "yaml", "hex"] as const)("as %s gives the same bytes back", (format) => {
    for (const text of texts) {
      const form = formOf(bytes(text), format);
      expect(form && valueFrom(form)).toBe(bytes(text));
    }
  });

  test("an edit changes only its own bytes", () => {
    const edited = (value: string, format: "text" | "json", from: string, to: string): string => {
      const form = formOf(bytes(value), format);
      return valueFrom({ layout: form?.layout ?? "plain", text: form?.text.replace(from, to) ?? "" });
    };
    expect(edited('{"id":12345678901234567890,"n":1}', "json", '"n": 1', '"n": 2')).toBe(
      '{"id":12345678901234567890,"n":2}',
    );
    expect(edited("a\r\nb\r\n", "text", "b", "b\nc")).toBe("a\r\nb\r\nc\r\n");
    expect(edited('{"a":1}', "json", "1", "1 2")).toBe('{\n  "a": 1 2\n}');
  });

  test("bytes that are not UTF-8 have only hex", () => {
    expect(formOf(bytes(hex("61 ff")), "text")).toBeUndefined();
    expect(formOf(bytes(hex("61 ff")), "hex")?.text).toBe("61 ff");
    expect(hexDump(bytes(hex("61 ff")))).toMatch(/^000000 {2}61 ff +a\.$/);
    expect(() => valueFrom({ text: "61\n6 2", layout: "hex" })).toThrow('Line 2 has "6"');
  });
});

describe("merging", () => {
  test.each([
    ["neighbouring lines", "a\nb\nc\n", "A\nb\nc\n", "a\nB\nc\n", ["A\nB\nc\n"]],
    ["one line of JSON", '{"a":1,"b":2}', '{"a":5,"b":2}', '{"a":1,"b":7}', ['{"a":5,"b":7}']],
    ["the same change", "a\nb\n", "a\nB\n", "a\nB\n", ["a\nB\n"]],
    ["a deletion and an insertion", "a\nb\nc\n", "b\nc\n", "a\nb\nc\nd\n", ["b\nc\nd\n"]],
    ["one number", "v=1.2\n", "v=1.3\n", "v=2.2\n", ["", { mine: "v=1.3\n", theirs: "v=2.2\n" }, ""]],
    ["one of three lines", "a\nb\nc", "A\n1\nc", "a\n2\nC", ["A\n", { mine: "1\n", theirs: "2\n" }, "C"]],
    ["two insertions", "a\nz\n", "a\nb\nz\n", "a\nc\nz\n", ["a\n", { mine: "b\n", theirs: "c\n" }, "z\n"]],
    ["a change of a deleted line", "a\nb\nc\n", "a\nB\nc\n", "a\nc\n", ["a\n", { mine: "B\n", theirs: "" }, "c\n"]],
    ["two new values", "", "x", "y", ["", { mine: "x", theirs: "y" }, ""]],
  ])("%s", (_, base, mine, theirs, expected) => {
    expect(merge(base, mine, theirs)).toEqual(expected);
  });

  const ROWS = "0123456789abcdefghijklmnopqrstuvwxyz";

  test.each<[string, EditedFormat, string, string, string, string]>([
    ["the same layout", "json", '{"a":1,"b":2}', '{"a":5,"b":2}', '{"a":1,"b":7}', '{"a":5,"b":7}'],
    ["a line break after JSON", "json", '{"a":1,"b":2}', '{"a":5,"b":2}', '{"a":1,"b":2}\n', '{"a":5,"b":2}\n'],
    ["a line with another end", "text", "a\r\nb\r\n", "A\r\nb\r\n", "a\r\nb\r\nc\n", "A\r\nb\r\nc\n"],
    ["the undo of new line ends", "text", "a\nb\nz", "a\r\nb\r\nz", "a\nb\nZ", "a\r\nb\r\nZ"],
    [
      "bytes that are no text",
      "text",
      ROWS,
      `!${ROWS.slice(1)}`,
      `${ROWS.slice(0, -1)}\xff`,
      `!${ROWS.slice(1, -1)}\xff`,
    ],
    ["shifted rows of hex", "hex", ROWS, `!${ROWS.slice(1)}`, `+${ROWS}`, `!${ROWS.slice(1)}`],
  ])("a merge adds and drops no other bytes: %s", (_, format, base, mine, theirs, expected) => {
    const { parts, layout } = mergeEdit(base, { ...(formOf(mine, format) as Form), format }, theirs);
    const text = parts.map((part) => (typeof part === "string" ? part : part.mine)).join("");
    expect(valueFrom({ text, layout })).toBe(expected);
  });

  test("a side without changes never changes the other", () => {
    const random = new Random("merges");
    const text = (): string => Array.from({ length: random.below(30) }, () => "ab,\n\n"[random.below(5)]).join("");
    for (let round = 0; round < 200; round++) {
      const [base, changed] = [text(), text()];
      expect([merge(base, changed, base), merge(base, base, changed), merge(base, changed, changed)]).toEqual(
        Array(3).fill([changed]),
      );
    }
  });

  test("more distinct lines than the library has characters", () => {
    const lines = (mark: string) => ["same", ...Array.from({ length: 30_000 }, (_, line) => `${mark}${line}`)];
    expect(hunksOf(lines("a"), lines("b"))).toEqual([{ from: 1, to: 30_001, added: lines("b").slice(1) }]);
  });
});

describe("formats", () => {
  test.each([
    ["text", "hello: world"],
    ["text", "[section]\na=1"],
    ["text", ""],
    ["json", ' {"a": 1}'],
    ["yaml", "# shop\nname: shop\nports:\n  - 80\n"],
    ["hex", hex("00 00 00 00 00 00 00 05")],
    ["hex", hex("82 ff")],
    ["messagePack", pack({ a: 1 })],
    ["kubernetes", CONFIG_MAP],
  ])("%s is recognized", (format, value) => {
    expect(formatOf(Buffer.from(value))).toBe(format);
  });

  test("MessagePack keeps types, large integers and repeated keys", () => {
    const value = hex(
      "85 01 cf ffffffffffffffff 01 cb 3ff0000000000000 a1 62 c4 01 ff a1 74 d6 ff 6553f100 c0 92 d1 ff00 90",
    );
    expect(decoded(value, "messagePack")).toEqual({
      text: `{
  1: 18446744073709551615,
  1: 1.0,
  "b": <hex ff>,
  "t": <time 2023-11-14T22:13:20Z>,
  null: [
    -256,
    []
  ]
}`,
    });
  });

  test("MessagePack of a library reads as its JSON", () => {
    const value = { s: "x".repeat(300), n: [-1, -200, 70_000, 1.5, true, false, null], long: Array(20).fill({}) };
    expect(decoded(pack(value), "messagePack")).toEqual({ text: JSON.stringify(value, null, 2) });
  });

  test("Kubernetes has names for the envelope and the metadata", () => {
    expect(decoded(CONFIG_MAP, "kubernetes")).toEqual({
      text: `type:
  apiVersion: "v1"
  kind: "ConfigMap"
object:
  metadata:
    name: "shop"
    namespace: "default"
    creationTimestamp: 2023-11-14T22:13:20Z
    labels:
      "app": "shop"
      "tier": "web"
    ownerReferences:
      kind: "Deployment"
      controller: true
  2:
    1: "replicas"
    2: "3"
  4: 1`,
    });
  });

  test.each([
    ["messagePack", Buffer.alloc(1_000_000, 0x91), "it has more than 64 levels"],
    ["messagePack", hex("dd ffffffff 01"), "it ends in the middle of an item"],
    ["messagePack", hex("01 02"), "its first item ends after 1 of 2 bytes"],
    [
      "messagePack",
      Buffer.concat([Buffer.alloc(60, 0x91), hex("dd 000f0000"), Buffer.alloc(0xf0000)]),
      "it has more than 4 million characters when decoded",
    ],
    ["kubernetes", Buffer.from("k8s\0\x0a\x7f"), "its envelope is not protobuf"],
    [
      "kubernetes",
      Buffer.from("k8s:enc:aescbc:v1:key1:\xff"),
      "it is encrypted (provider aescbc, key key1), and only the API server can decrypt it",
    ],
  ] as const)("%s that cannot be shown says why (%#)", (format, value, problem) => {
    expect(decoded(value, format)).toEqual({ problem });
  });

  test("the levels of protobuf beyond the limit stay bytes", () => {
    let nested = field(1, 1);
    for (let level = 0; level < 2_000; level++) nested = field(2, nested);
    expect(decoded(kubernetesObject(nested), "kubernetes")).toEqual({
      text: expect.stringMatching(/\n {126}2: <hex \w+>$/),
    });
  });

  test("YAML is checked without expanding it", () => {
    const aliases = Array.from({ length: 40 }, (_, level) => `a${level + 1}: &a${level + 1} [*a${level}, *a${level}]`);
    expect(yamlProblem(Buffer.from(["a0: &a0 x", ...aliases].join("\n")))).toBeUndefined();
    expect(yamlProblem(Buffer.from("a: 1\na: 2\n"))).toBe("Map keys must be unique at line 2, column 1");
    expect(yamlProblem(Buffer.from("[".repeat(1_500)))).toEqual(expect.any(String));
  });
});
