import { expect, test } from "vitest";
import { noAmounts } from "../../../src/api/usage.ts";
import { summaryOf } from "../../../src/tools/cli/usage/summary.ts";

test("the typical call of a host is that of most of its load, not that of its heaviest connection", () => {
  const row = (port: number, method: string, prefix: string, timeMs: number) => ({
    ...noAmounts(),
    ...{ path: `\n10.0.0.7\n${port}\n`, method, prefix, timeMs },
  });
  const puts = Array.from({ length: 20 }, (_, at) => row(2_000 + at, "Put", `key${at}`, at === 3 ? 2 : 1));
  const usage = { header: undefined, periodMs: 1_000, clients: [row(1_000, "Range", "/", 5), ...puts], prefixes: [] };
  const { clients } = summaryOf([{ member: "m1", usage }], "load", 1);
  expect(clients).toMatchObject([{ address: "10.0.0.7", method: "Put", prefix: "key3" }]);
});
