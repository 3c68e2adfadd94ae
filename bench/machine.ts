/** Describes the machine of the measurements. */
import { spawnSync } from "node:child_process";
import { cpus } from "node:os";
import { root } from "../test/support/cluster.ts";

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly node: string;
  /** The commit of Quorate. Undefined outside a git repository. */
  readonly commit: string | undefined;
}

export function machine(): Machine {
  const all = cpus();
  return { cpu: all[0]?.model ?? "unknown", cores: all.length, node: process.version, commit: commitOf() };
}

/** The files that a run writes do not make its commit dirty. */
function commitOf(): string | undefined {
  const git = (...words: string[]) => spawnSync("git", words, { cwd: root, encoding: "utf8" });
  const { status, stdout } = git("rev-parse", "--short", "HEAD");
  if (status !== 0) return undefined;
  const written = [":!bench/results.md", ":!bench/*.svg", ":!bench/situations.jsonl"];
  const isClean = git("diff", "--quiet", "HEAD", "--", ".", ...written).status === 0;
  return `${stdout.trim()}${isClean ? "" : "-dirty"}`;
}
