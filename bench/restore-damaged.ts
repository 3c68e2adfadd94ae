/**
 * Compares `quorate restore` of a damaged data directory with that of a backup of the same data.
 *
 * usage: node --import tsx bench/restore-damaged.ts [MIB]   after `npm run build`, on Linux
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync, openSync, readdirSync, rmSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";
import { must } from "../raft/assert.ts";
import { quorate, startCluster } from "../test/support/cluster.ts";
import { timedRestore } from "./timed-restore.ts";

const VALUE_BYTES = 2_000;
const WRITERS = 200;
const PAGE_BYTES = 4_096;

const mib = Number(process.argv[2] ?? 2_048);
if (!(mib >= 1)) throw new Error("the size must be a number of MiB");
const rows = Math.ceil((mib * 2 ** 20) / VALUE_BYTES);

// The log must not be able to replace the store, whatever the size.
const cluster = await startCluster(1, () => [
  `--quota-backend-bytes=${2 ** 35}`,
  `--wal-segment-bytes=${Math.min(64e6, Math.ceil(mib * 65_536))}`,
]);
try {
  const [member, client] = [cluster.member(0), cluster.client()];
  const [backup, target] = [join(cluster.directory, "backup.db"), join(cluster.directory, "new")];
  let written = 0;
  const write = async (): Promise<void> => {
    while (written < rows) {
      const row = written++;
      if (row % 100_000 === 0) console.error(`writing: ${row} of ${rows} rows`);
      // Each key is written twice.
      await client.put(`/bench/${row % Math.ceil(rows / 2)}`, randomBytes(VALUE_BYTES / 2).toString("hex"));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  execFileSync(quorate, ["snapshot", "save", backup, `--endpoints=${member.endpoint}`], { stdio: "ignore" });
  await member.kill("SIGTERM");

  console.log(`| Source, ${mib} MiB | Seconds | Times the backup | Peak memory, MiB |\n|---|---|---|---|`);
  let backupSeconds: number | undefined;
  const measure = async (name: string, source: string): Promise<void> => {
    const { seconds, peakKib } = await timedRestore([source, `--data-dir=${target}`, "--yes"]);
    backupSeconds ??= seconds;
    console.log(`| ${name} | ${seconds.toFixed(1)} | ${(seconds / backupSeconds).toFixed(2)} | ${peakKib >> 10} |`);
    rmSync(target, { recursive: true });
  };
  await measure("the backup", backup);
  await measure("the intact directory", member.dataDir);
  const state = join(member.dataDir, "member", "state");
  const first = must(
    readdirSync(state).find((name) => name.endsWith(".seg")),
    "a segment",
  );
  const file = openSync(join(state, first), "r+");
  writeSync(file, Buffer.alloc(PAGE_BYTES), 0, PAGE_BYTES, statSync(join(state, first)).size >> 1);
  closeSync(file);
  await measure("with a zeroed page in the store", member.dataDir);
  rmSync(join(state, first.replace(".seg", ".key")), { force: true });
  await measure("also without the keys of that page", member.dataDir);
} finally {
  await cluster.destroy();
}
