/** The number of keys that the plan of `heal`, `inspect` and the doctor give for a timeline. */
import { expect, test } from "vitest";
import { createProgress } from "../../../../src/platform/logging/progress.ts";
import { inspectMember } from "../../../../src/server/datadir/inspection.ts";
import { makeMember } from "../../../../src/server/recovery/restore/new-member.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../../storage/store/memory-store.ts";
import { peerUrl } from "../../../simulator/sim-network.ts";
import { configOf } from "../lone-member.ts";
import { play } from "./branch-scene.ts";

const FLAGS = [
  "--name=m1",
  "--data-dir=/data",
  `--initial-advertise-peer-urls=${peerUrl(1)}`,
  `--initial-cluster=m1=${peerUrl(1)}`,
];

test.for([0, 1e9])("a raise of the revision by %d adds no key to a stopped or a running member", async (raise) => {
  const config = configOf(...FLAGS);
  const disk = new MemoryDisk();
  const openBackend = (directory: string) => openMemoryStore({ disk, directory });
  const progress = createProgress(
    () => undefined,
    () => 0,
  );
  await makeMember(
    config,
    { disk, openBackend, progress, signal: new AbortController().signal },
    raise,
    async () => undefined,
  );
  const { state } = await inspectMember(config, { disk, openStore: openBackend, userOf: async () => undefined });
  expect.soft(state).toMatchObject({ revision: raise + 1, keys: 0 });

  await play(FLAGS, async ([host]) => {
    host.pod.disk = disk.crash((changes) => changes);
    host.start();
    await host.serves();
    await host.put("key", 3);
    expect(host.server.measure().histories).toMatchObject([{ revision: raise + 4, keys: 3 }]);
  });
});
