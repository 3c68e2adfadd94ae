import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Reachable } from "./find-leader.ts";

/**
 * The information about a running member that `npm start` gives to other programs. The file exists only while it runs.
 */
export interface RunningMember extends Reachable {
  readonly pid: number;
}

const fileOf = (dataDir: string): string => join(dataDir, "cluster.json");

export function writeClusterFile(dataDir: string, members: readonly RunningMember[]): void {
  mkdirSync(dataDir, { recursive: true });
  const path = fileOf(dataDir);
  writeFileSync(`${path}.new`, `${JSON.stringify({ members }, undefined, 2)}\n`);
  renameSync(`${path}.new`, path);
}

export function removeClusterFile(dataDir: string): void {
  rmSync(fileOf(dataDir), { force: true });
}

/**
 * Members keep their ports and each other's, so their data only works with the options with which it was created. Returns
 * these, or undefined if an earlier version has created the data. If there is no data yet, `options` are noted.
 */
export function firstOptions(dataDir: string, options: string, hasData: boolean): string | undefined {
  const path = join(dataDir, "start-options");
  if (existsSync(path)) return readFileSync(path, "utf8").trim();
  if (hasData) return undefined;
  mkdirSync(dataDir, { recursive: true });
  writeFileSync(path, `${options}\n`);
  return options;
}

/** Returns the members with data in this directory, and whether each runs. Empty if there is no cluster. */
export function clusterMembers(dataDir: string): readonly (RunningMember & { readonly runs: boolean })[] {
  const members = recordedMembers(dataDir).map((member) => ({
    ...member,
    runs: commandLine(member.pid).includes(`--name=${member.name} `),
  }));
  return members.some(({ runs }) => runs) ? members : [];
}

/** Returns an empty list if the file is missing or does not have the expected format. */
function recordedMembers(dataDir: string): readonly RunningMember[] {
  try {
    return JSON.parse(readFileSync(fileOf(dataDir), "utf8")).members.filter(isMember);
  } catch {
    return [];
  }
}

function isMember(item: unknown): item is RunningMember {
  if (typeof item !== "object" || item === null) return false;
  const { name, pid, clientPort } = item as Partial<Record<keyof RunningMember, unknown>>;
  return typeof name === "string" && Number(pid) > 0 && Number.isInteger(pid) && Number.isInteger(clientPort);
}

/** Returns "" if the process does not exist. The command line shows whether another process has got the same id. */
function commandLine(pid: number): string {
  try {
    return execFileSync("ps", ["-ww", "-o", "args=", "-p", String(pid)], { encoding: "utf8" });
  } catch {
    return "";
  }
}
