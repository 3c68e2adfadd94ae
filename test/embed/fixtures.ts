import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { freePorts } from "../support/ports.ts";

/** Creates a directory that is removed after the current test. */
export function temporaryDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), "quorate-test-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

/** Returns the options of a member that is a cluster of one, with free ports and a temporary directory. */
export async function memberOptions(name: string) {
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string];
  return {
    name,
    dataDir: join(temporaryDirectory(), name),
    listenClientUrls: client,
    advertiseClientUrls: client,
    listenPeerUrls: peer,
    initialAdvertisePeerUrls: peer,
    initialCluster: `${name}=${peer}`,
    walSegmentBytes: 1_000_000,
  };
}
