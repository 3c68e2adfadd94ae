import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { appendToLog } from "../../scripts/cluster/log-file.ts";
import { directoryForTest } from "../support/fixtures.ts";

test("a log has at most two files of the maximum size, with the latest lines", () => {
  const directory = directoryForTest();
  const path = join(directory, "a.log");
  for (let i = 10; i < 99; i++) appendToLog(path, `line ${i}`, 24);
  expect(readdirSync(directory).sort()).toEqual(["a.log", "a.log.1"]);
  expect(readFileSync(`${path}.1`, "utf8")).toBe("line 94\nline 95\nline 96\n");
  expect(readFileSync(path, "utf8")).toBe("line 97\nline 98\n");
});
