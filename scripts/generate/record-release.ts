/**
 * Records in test/fixtures/released the files that a release writes. Usage:
 *
 *   tsx scripts/generate/record-release.ts COMMIT [RECORDING...]
 *
 * COMMIT is one of RELEASES in test/support/released-version.ts. Without names, the script makes the recordings that each
 * new release needs. Ids differ in each run, so make a recording only once.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Recording, tarballOf } from "../../test/support/released-data.ts";
import { RELEASES, type Release } from "../../test/support/released-version.ts";
import { recordDrill, recordHeartbeat } from "./recordings/archive.ts";
import { recordBcrypt } from "./recordings/bcrypt.ts";
import { recordCheckpoint } from "./recordings/checkpoint.ts";
import { recordCluster } from "./recordings/cluster.ts";
import { recordDumps } from "./recordings/dumps.ts";
import { recordFailover } from "./recordings/failover.ts";
import { recordLargeLease, recordLargeTransaction } from "./recordings/fatal-entries.ts";
import { recordFormat4 } from "./recordings/format-4.ts";
import { recordInstallations } from "./recordings/installations.ts";
import { recordKeyFiles } from "./recordings/key-files.ts";
import { recordRecoveries } from "./recordings/recoveries.ts";
import { recordStops } from "./recordings/stops.ts";
import { recordVolumes } from "./recordings/volumes.ts";

/** Each function fills an empty directory. */
const RECORDERS: Record<Recording, (release: Release, directory: string) => Promise<void>> = {
  cluster: recordCluster,
  stops: recordStops,
  "key-files": recordKeyFiles,
  drill: recordDrill,
  heartbeat: recordHeartbeat,
  dumps: recordDumps,
  recoveries: recordRecoveries,
  checkpoint: recordCheckpoint,
  "format-4": recordFormat4,
  bcrypt: recordBcrypt,
  volumes: recordVolumes,
  installations: recordInstallations,
  "large-lease": recordLargeLease,
  "large-transaction": recordLargeTransaction,
  failover: recordFailover,
};
const OF_EACH_RELEASE: readonly Recording[] = [
  "cluster",
  "stops",
  "key-files",
  "drill",
  "heartbeat",
  "dumps",
  "recoveries",
  "checkpoint",
];

const isRecording = (name: string): name is Recording => Object.hasOwn(RECORDERS, name);
const [commit, ...names] = process.argv.slice(2);
const release = RELEASES.find((known) => known === commit);
if (release === undefined || !names.every(isRecording)) {
  throw new Error(`usage: record-release.ts ${RELEASES.join("|")} [${Object.keys(RECORDERS).join("|")}]...`);
}

for (const recording of names.length > 0 ? names : OF_EACH_RELEASE) {
  const directory = mkdtempSync(join(tmpdir(), "quorate-recording-"));
  try {
    await RECORDERS[recording](release, directory);
    const tarball = tarballOf(release, recording);
    // The tests would otherwise unpack the zeros of each preallocated log file.
    execFileSync("find", [directory, "-type", "f", "-size", "+1M", "-exec", "fallocate", "--dig-holes", "{}", ";"]);
    const packing = ["--auto-compress", "--sparse", "--sort=name"];
    execFileSync("tar", ["-cf", tarball, ...packing, "-C", directory, ...readdirSync(directory)]);
    console.log(`wrote ${tarball}`);
  } finally {
    rmSync(directory, { recursive: true });
  }
}
