import { expect, test } from "vitest";
import { quorate } from "../support/cluster.ts";
import { etcdBinary } from "../support/etcdctl.ts";
import { playRounds } from "./rounds.ts";

test("members of etcd are replaced and return, and no client loses anything", async () => {
  const { problems, acknowledged, changes, leases } = await playRounds({
    etcd: etcdBinary,
    quorate,
    rounds: 1,
    putsPerSecond: 200,
    downSeconds: 5,
    users: false,
    tls: false,
    say: () => undefined,
  });
  expect(problems).toEqual([]);
  expect(changes.map(({ what }) => what)).toContain("Quorate -> etcd");
  expect(acknowledged).toBeGreaterThan(1_000);
  expect(leases.renewals).toBeGreaterThan(10);
}, 600_000);
