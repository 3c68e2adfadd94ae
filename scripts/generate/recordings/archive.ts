import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { ThreadedArchive } from "../../../src/server/archive/thread/threaded-archive.ts";
import { parseArchiveUrl } from "../../../src/server/config/archive.ts";
import { extractRecording } from "../../../test/support/released-data.ts";
import { builtRelease, type Release, releasedCommand } from "../../../test/support/released-version.ts";
import { withCluster } from "./with-cluster.ts";

/** Records the data directory of a drill that was restored from the archive in the recording `cluster`, and has run once. */
export function recordDrill(release: Release, directory: string): Promise<void> {
  const [program, dataDir] = [releasedCommand(release), `--data-dir=${directory}/drill`];
  return withCluster(
    [1, (_, __, folder) => [dataDir, `--archive=file://${folder}/archive`], program],
    async (cluster) => {
      extractRecording(release, "cluster", cluster.directory);
      execFileSync(program, ["restore", `file://${cluster.directory}/archive`, "--drill", dataDir]);
      await cluster.start();
      await cluster.member(0).kill("SIGTERM");
    },
  );
}

/** Records an archive with nothing but a heartbeat of 13 seconds. */
export async function recordHeartbeat(release: Release, directory: string): Promise<void> {
  const sources = join(builtRelease(release), "src");
  const former = join(sources, "archive", "pulse.ts");
  const write = existsSync(former)
    ? (await import(former)).writePulse
    : (await import(join(sources, "server", "archive", "heartbeat.ts"))).writeHeartbeat;
  const archive = new ThreadedArchive({
    place: parseArchiveUrl(`file://${directory}`),
    recipients: [],
    identities: [],
  });
  try {
    await write(archive, { random: () => 1 }, 13_000);
  } finally {
    await archive.close();
  }
}
