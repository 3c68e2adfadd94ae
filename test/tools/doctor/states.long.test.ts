import { expect, test } from "vitest";
import { joinCluster, readiness } from "../../e2e/membership/join-cluster.ts";
import { quorate } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";
import { doctor, finds } from "./visit.ts";

test("the doctor follows a member from its first wait to its removal", { timeout: 400_000 }, async () => {
  const { start, idOf } = await joinCluster(1);
  // A learner is promoted after three election timeouts, so this member stays one.
  const second = start(2, ["--election-timeout=50000"]);
  await readiness(second, /does not answer/);
  expect((await finds("unreachable-waiting", [second.endpoint])).meaning).toContain("does not answer");
  await second.kill();

  const first = start(1);
  const endpoints = [first.endpoint];
  await readiness(first, /^ok/);
  second.start();
  await until("the announcement", async () => (await idOf("m2", first)) !== 0n);
  expect(await finds("member-joining", endpoints)).toMatchObject({ severity: "notice", title: "m2 is joining" });
  expect((await doctor(endpoints)).members.map(({ lifecycleState }) => lifecycleState)).toEqual(["serving", "joining"]);
  const command = (...words: string[]) => run(quorate, [...words, `--endpoints=${endpoints}`, ...patient]);
  expect((await command("doctor")).stdout).toMatch(/\(serving\)\nm2 .* learner +joining\n/);

  await second.kill();
  const id = (await idOf("m2", first)).toString(16);
  expect(await command("member", "update", id, `--peer-urls=unix://moved-${id}:0`)).toMatchObject({ code: 0 });
  await finds("member-moved", endpoints);

  expect(await command("member", "remove", id)).toMatchObject({ code: 0 });
  await readiness(start(2), /was removed/);
  expect((await finds("unreachable-waiting", [...endpoints, second.endpoint])).title).toContain("was removed");
});
