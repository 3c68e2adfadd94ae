import { expect, test } from "vitest";
import { createCluster } from "../../support/cluster.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { finds, setFlags, start } from "./visit.ts";

test("a different setting is in the log, the metrics and the diagnosis until it is corrected", async (context) => {
  const cluster = await createCluster(3);
  setFlags(cluster, cluster.member(2), "--max-txn-ops=5");
  await start(context, cluster);
  const [first, odd] = [cluster.member(0), cluster.member(2)];
  const differences = async () => sumOf(await metricsOf(first), "quorate_setting_differs", { setting: "max-txn-ops" });
  await first.logged("a setting differs between members");
  expect(await differences()).toBe(1);
  expect(await finds("different-settings", [first.endpoint])).toMatchObject({
    title: "--max-txn-ops differs on m3",
    meaning: "m1 and m2: 128. m3: 5.",
  });

  await odd.kill();
  setFlags(cluster, odd);
  cluster.member(2).start();
  await first.logged("a setting no longer differs between members");
  expect(await differences()).toBe(0);
});
