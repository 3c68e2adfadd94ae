/** A configuration of Vitest that plants the regression which the variable REGRESSION names. */
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { plant } from "./bundle.ts";
import { regressions } from "./regressions.ts";

const regression = regressions.find(({ name }) => name === process.env["REGRESSION"]);
if (regression === undefined) throw new Error("REGRESSION must be a name in regressions.ts");
const { file, keptBy } = regression;

export default defineConfig({
  plugins: [
    {
      name: "planting",
      enforce: "pre",
      transform: (text, path) => (path === join(process.cwd(), file) ? plant(regression, text, file) : undefined),
    },
  ],
  test: { include: [keptBy[0]], testNamePattern: keptBy[1], testTimeout: 60_000 },
});
