import { expect, test } from "vitest";
import { createCluster } from "../../support/cluster.ts";
import { freePort } from "../../support/ports.ts";
import { doctor, finds, follow, kindsOf, start } from "./visit.ts";

test("the doctor's command brings back a member at a new peer address", { timeout: 200_000 }, async (context) => {
  const cluster = await start(context, await createCluster(3));
  const former = cluster.member(2);
  await former.kill();
  const url = `http://127.0.0.1:${await freePort()}`;
  const moved = former.variant([`--listen-peer-urls=${url}`, `--initial-advertise-peer-urls=${url}`]);
  cluster.exclude(former);
  cluster.include(moved);
  moved.start();
  const problem = await finds("member-moved", cluster.endpoints);
  expect(problem.members).toEqual([former.name]);
  await follow(problem);
  await expect.poll(async () => kindsOf(await doctor(cluster.endpoints)), { timeout: 60_000 }).toEqual([]);
});
