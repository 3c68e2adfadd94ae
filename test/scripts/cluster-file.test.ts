import { join } from "node:path";
import { expect, test } from "vitest";
import { firstOptions } from "../../scripts/cluster/cluster-file.ts";
import { directoryForTest } from "../support/fixtures.ts";

test("data belongs to the options with which it was created", () => {
  const directory = directoryForTest();
  expect(firstOptions(join(directory, "older"), "--base-port 1", true)).toBeUndefined();
  const data = join(directory, "data");
  expect(firstOptions(data, "--base-port 1", false)).toBe("--base-port 1");
  expect(firstOptions(data, "--base-port 2", true)).toBe("--base-port 1");
});
