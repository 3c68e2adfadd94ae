/** Clusters and directories that are removed when the current test has finished. Not for concurrent tests. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { type Cluster, createCluster, startAll } from "./cluster.ts";

export function forTest(cluster: Cluster): Cluster {
  onTestFinished(() => cluster.destroy());
  return cluster;
}

export const createForTest: typeof createCluster = async (...settings) => forTest(await createCluster(...settings));

export const startForTest: typeof createCluster = async (...settings) => startAll(await createForTest(...settings));

export function directoryForTest(): string {
  const directory = mkdtempSync(join(tmpdir(), "quorate-test-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}
