/**
 * Records in test/server/config/etcd-flags.tsv what releases of etcd do with each flag. Usage:
 *
 *   tsx scripts/generate/record-etcd-flags.ts ETCD...
 *
 * Each ETCD is the binary of one release. It never starts a member: its data directory is a file, which it only finds
 * after it has accepted all settings. Rows that are already recorded for the same releases are kept.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { type Sample, samples, startOf } from "./flag-samples.ts";

const TIMEOUT_MS = 60_000;
const DATA_DIRECTORIES = ["default.etcd", "n2.etcd", "other.etcd", ".etcd"];
const AFTER_SETTINGS = "failed to list data directory";

const binaries = process.argv.slice(2).map((path) => resolve(path));
if (binaries.length === 0) throw new Error("usage: record-etcd-flags.ts ETCD...");
const releases = binaries.map((path) => {
  const version = /etcd Version: (\S+)/.exec(execFileSync(path, ["--version"], { encoding: "utf8" }))?.[1];
  if (version === undefined) throw new Error(`${path} is no etcd`);
  return version;
});

const path = fileURLToPath(new URL("../../test/server/config/etcd-flags.tsv", import.meta.url));
const header = ["flag", "spelling", "value", ...releases].join("\t");
const [lastHeader, ...lastRows] = existsSync(path) ? readFileSync(path, "utf8").trimEnd().split("\n") : [];
const kept = lastHeader === header ? lastRows : [];

const directory = mkdtempSync(join(tmpdir(), "etcd-flags-"));
try {
  for (const name of DATA_DIRECTORIES) writeFileSync(join(directory, name), "");
  const rows = samples().map((sample) => {
    const start = [sample.flag, sample.spelling, sample.value, ""].join("\t");
    const known = kept.find((row) => row.startsWith(start));
    return known ?? start + binaries.map((binary) => outcomeOf(binary, sample, directory)).join("\t");
  });
  writeFileSync(path, `${[header, ...rows].join("\n")}\n`);
} finally {
  rmSync(directory, { recursive: true });
}

/** Returns "accepted", "unknown" or "refused". */
function outcomeOf(binary: string, sample: Sample, cwd: string): string {
  const { argv, env, file } = startOf(sample);
  if (file !== undefined) writeFileSync(join(cwd, "config.yml"), file);
  const { status, stdout, stderr, error } = spawnSync(binary, argv, {
    cwd,
    env,
    encoding: "utf8",
    timeout: TIMEOUT_MS,
    killSignal: "SIGKILL",
  });
  if (error !== undefined) throw error;
  const output = stdout + stderr;
  if (output.includes(AFTER_SETTINGS)) return /unrecognized environment variable/.test(output) ? "unknown" : "accepted";
  if (/flag provided but not defined/.test(output)) return "unknown";
  if (status === 1 || status === 2) return "refused";
  throw new Error(`${binary} ${argv.join(" ")}: unexpected end ${status}: ${output.slice(-500)}`);
}
