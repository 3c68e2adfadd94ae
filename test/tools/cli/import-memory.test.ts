import { expect, test } from "vitest";
import { ImportMemory } from "../../../src/tools/cli/key-files/import-memory.ts";

test("a container of 64 MiB is enough to apply 1,000 keys, but not 100,000", () => {
  const apply = (keys: number) => () => {
    const memory = new ImportMemory(64 << 20);
    memory.setText(220 * keys, 0);
    memory.setFileKeys(keys, 300 * keys);
    memory.addClusterKeys(keys, 20 * keys);
  };
  expect(apply(1_000)).not.toThrow();
  expect(apply(100_000)).toThrow("the file does not fit into the memory of 64 MiB");
});
