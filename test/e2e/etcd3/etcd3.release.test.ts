import { afterAll, afterEach, beforeAll, describe, test } from "vitest";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { elections } from "./election.ts";
import { leases } from "./lease.ts";
import { locks } from "./lock.ts";
import { requests } from "./requests.ts";
import { Stage } from "./stage.ts";
import { stm } from "./stm.ts";
import { TOKEN_TTL_SECONDS, users } from "./users.ts";
import { watchers } from "./watcher.ts";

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
