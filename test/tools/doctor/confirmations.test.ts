import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const FOLDER = new URL("../../../src/tools/doctor/", import.meta.url);
const CONFIRMATION = /--(yes|force|overwrite|confirm-lost|even-if-alive|skip-archived-writes)(?![\w-])/;

test("no advice of the doctor confirms a destructive command", () => {
  const files = readdirSync(FOLDER, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"));
  expect(files).toContain("advice.ts");
  expect(files.filter((name) => CONFIRMATION.test(readFileSync(new URL(name, FOLDER), "utf8")))).toEqual([]);
});
