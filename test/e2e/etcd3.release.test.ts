import { afterAll, afterEach, beforeAll, describe, test } from "vitest";
import { type Cluster, startCluster } from "../support/cluster.ts";
import { elections } from "./etcd3/election.ts";
import { leases } from "./etcd3/lease.ts";
import { locks } from "./etcd3/lock.ts";
import { requests } from "./etcd3/requests.ts";
import { Stage } from "./etcd3/stage.ts";
import { stm } from "./etcd3/stm.ts";
import { TOKEN_TTL_SECONDS, users } from "./etcd3/users.ts";
import { watchers } from "./etcd3/watcher.ts";

const features = [...requests, ...stm, ...watchers, ...leases, ...locks, ...elections, ...users];

describe("the npm package etcd3 with three members", () => {
  let cluster: Cluster;
  let stage: Stage;

  beforeAll(async () => {
    cluster = await startCluster(3, [`--auth-token-ttl=${TOKEN_TTL_SECONDS}`, "--bcrypt-cost=4"]);
    await cluster.leader();
    stage = await Stage.of(cluster);
  });
  afterEach(() => stage.clear());
  afterAll(() => cluster?.destroy());

  for (const feature of features) {
    test(`${feature.name}: ${feature.shown}`, () => feature.run(stage));
  }
});
