import { expect, test } from "vitest";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { diagnose, NOW } from "./made-up-cluster.ts";

test.each([
  [30, []],
  [5, ["warning: A certificate of an application expires in 5 days"]],
  [-3, ["critical: A certificate of an application expired 3 days ago"]],
])("a client's certificate with %d days left gives %j", (days, expected) => {
  const metrics = new Metrics(`quorate_certificate_client_expiry_timestamp_seconds ${NOW / 1_000 + days * 86_400}`);
  const { problems } = diagnose({ changed: { b: { metrics } } });
  expect(problems.map(({ severity, title }) => `${severity}: ${title}`)).toEqual(expected);
});
