import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { Bystander } from "../support/bystander.ts";
import { startCluster } from "../support/cluster.ts";

test("the bystander reports each lost lease once, also after its stream has broken", async () => {
  const cluster = await startCluster(1);
  onTestFinished(() => cluster.destroy());
  const stream = { endpoint: cluster.member(0).endpoint, leases: 20 };
  const bystander = await Bystander.start([], undefined, stream);
  onTestFinished(() => bystander.stop());
  expect((await bystander.report(true)).lostOnStream).toBe(0);

  await cluster.restart();
  const { leases } = await cluster.client().unary(rpcs.LeaseLeaseLeases, {});
  for (const { ID } of leases.slice(0, 3)) await cluster.client().unary(rpcs.LeaseLeaseRevoke, { ID });
  expect((await bystander.report(true)).lostOnStream).toBe(3);
  expect((await bystander.report(true)).lostOnStream).toBe(0);
}, 120_000);
