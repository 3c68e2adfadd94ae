import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { mistakes } from "./mistakes.ts";

test.for(mistakes)("the place of $name exists once", ({ file, from }) => {
  expect(readFileSync(new URL(`../../${file}`, import.meta.url), "utf8").split(from)).toHaveLength(2);
});
