import { createRequire } from "node:module";
import { join } from "node:path";
import { expect, test } from "vitest";
import { bundle } from "../../simulator/mutants/bundle.ts";
import type { Mistake } from "../../simulator/mutants/mutant.ts";
import { withFolder } from "../../support/harness.ts";
import { configurations } from "./configurations.ts";
import { mistakes } from "./mistakes.ts";
import type * as Search from "./search.ts";

/** A bundle runs several times as fast as the modules of vitest. */
function searchWith(mistake: Mistake | undefined, name: string): Promise<Search.Outcome> {
  return withFolder(async (folder) => {
    await bundle("test/explore/recovery/search.ts", mistake, join(folder, "search.cjs"));
    const bundled: typeof Search = createRequire(import.meta.url)(join(folder, "search.cjs"));
    const configuration = bundled.configurations.find((each) => each.name === name);
    if (configuration === undefined) throw new Error(`there is no configuration ${name}`);
    return bundled.search(configuration);
  });
}

test.each(configurations)("the rules of a recovery keep their promises: $name", async ({ name }) => {
  const { states, ...found } = await searchWith(undefined, name);
  expect(found).toEqual({});
  expect(states).toBeGreaterThan(20);
});

test.each(mistakes)("the search finds it if $name", async (mistake) => {
  const { fault } = await searchWith(mistake, mistake.configuration);
  expect(fault).toContain(mistake.breaks);
});
