import { release } from "../../../src/server/datadir/start/member-data.ts";
import { forceNewCluster } from "../../../src/server/recovery/force/force-new-cluster.ts";
import { configOf } from "../../../src/tools/cli/data/member-config.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";
import { Machine } from "../../server/datadir/machine.ts";
import { startData } from "../../server/datadir/start-data.ts";

/** Makes a stopped member a cluster of one that still has its history, as `force-new-cluster --keep-revision` does with --join. */
export async function forceKeepingRevision(dataDir: string, name: string): Promise<void> {
  const config = configOf({ "data-dir": dataDir, name });
  const deps = { ...new Machine().deps, disk: nodeDisk, openBackend: (path: string) => openLevelBackend(path) };
  await release(
    await forceNewCluster(config, deps, await startData(config, deps), { keepsRevision: true, isFromFlag: true }),
  );
}
