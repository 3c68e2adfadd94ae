import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const read = (name: string): string => readFileSync(new URL(`../${name}`, import.meta.url), "utf8");

test("the optional dependencies are koffi's modules for Linux, in the version whose types the source uses", () => {
  const modules = Object.entries(JSON.parse(read("node_modules/koffi/package.json")).optionalDependencies);
  expect(JSON.parse(read("package.json")).optionalDependencies).toEqual(
    Object.fromEntries(modules.filter(([name]) => name.includes("-linux-"))),
  );
});
