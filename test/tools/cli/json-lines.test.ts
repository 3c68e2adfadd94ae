import { expect, test } from "vitest";
import { jsonMistake } from "../../../src/tools/cli/keys/json-lines.ts";

test.each([
  ['{\n"on": flase\n}', "line 2 has `flase` in place of a value"],
  ['{"a": 1\r\n"b": 2}', 'line 2 has `"b": 2}` in place of a comma or }'],
  ["[\r1,\r]", "line 2 has a comma before ], which JSON does not allow"],
  ["{\n// note\n}", "line 2 has `// note` in place of a name in double quotes"],
  ['["a\nb"]', "line 1 has a string without its closing quote, or with a tab or a wrong escape"],
  ["{}\n{}", "line 2 has `{}` in place of the end"],
  ["[1,\n", "it ends in line 2, before it is complete"],
  ["\x1b[2J", "line 1 has `\\x1b[2J` in place of a value"],
])("names the line of the mistake in %j", (text, mistake) => {
  expect(jsonMistake(text)).toBe(mistake);
});

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

test("agrees with JSON.parse after each change of one character", () => {
  const sample = ' {"a":[0,-1.5e+3,true,null,{},[[]]],"\\u00e4\\n":{"":false}}\n';
  const texts = [...sample].flatMap((_, at) =>
    ["", ...'{}[],:"\\ \t\n\f\u00a0\ufeff01.eE-+ux'].flatMap((char) =>
      [0, 1].map((removed) => sample.slice(0, at) + char + sample.slice(at + removed)),
    ),
  );
  expect(texts.filter((text) => isJson(text) !== (jsonMistake(text) === undefined))).toEqual([]);
});

test("reads deep nesting and long strings", () => {
  expect(jsonMistake(`${"[".repeat(100_000)}"${"a\\/".repeat(500_000)}"${"]".repeat(100_000)}`)).toBeUndefined();
});
