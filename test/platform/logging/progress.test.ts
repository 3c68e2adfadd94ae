import { expect, test } from "vitest";
import { createProgress } from "../../../src/platform/logging/progress.ts";

test("progress appears every two seconds, and a small total is not shown as zero", () => {
  const lines: string[] = [];
  let now = 0;
  const progress = createProgress(
    (line) => lines.push(line),
    () => now,
  );
  for (now of [1_999, 2_000, 3_999]) progress.at("copying", 0, 20_000);
  now = 4_000;
  progress.at("reading", 3 << 20);
  expect(lines).toEqual(["copying: 0 of 1 MiB\n", "reading: 3 MiB\n"]);
});
