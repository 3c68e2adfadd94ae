import { expect, test } from "vitest";
import { inModule } from "../../../src/platform/logging/bundled-modules.ts";

test("a position in the bundle is named after its module", () => {
  const file = "/opt/quorate/dist/program/serve.js";
  const modules = [
    { file: "src/a.js", line: 2 },
    { file: "x/b.js", line: 4 },
  ];
  expect([3, 5, 7, 1].map((line) => inModule({ file, line }, modules))).toEqual([
    { file: "src/a.js", line: 1 },
    { file: "x/b.js", line: 1 },
    { file: "x/b.js", line: 3 },
    { file, line: 1 },
  ]);
  expect(inModule({ file: "/gone/src/a.js", line: 7 }, modules)).toEqual({ file: "/gone/src/a.js", line: 7 });
});
