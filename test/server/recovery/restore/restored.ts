/** Restores a data directory with the real command, and opens the result as a member does. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { finishCompaction } from "../../../../src/server/datadir/start/apply-whole.ts";
import { release } from "../../../../src/server/datadir/start/member-data.ts";
import type { Appraisal } from "../../../../src/server/recovery/restore/appraise.ts";
import { openLevelBackend } from "../../../../storage/store/level-backend.ts";
import { type Typed, typed } from "../../../tools/cli/terminal.ts";
import { type LivedMember, openData, pairsOf, quickDisk } from "./lived-member.ts";

export function restore(source: string, target: string, ...flags: string[]): Promise<Typed> {
  return typed(["restore", source, `--data-dir=${target}`, ...flags], {
    disk: quickDisk,
    openBackend: (path) => openLevelBackend(path, { disk: quickDisk }),
  });
}

export async function contentOf(dataDir: string) {
  const data = await openData(dataDir);
  try {
    const { machine } = data;
    finishCompaction(machine);
    const list = join(dataDir, "member/damaged-keys.txt");
    return {
      pairs: pairsOf(machine),
      revision: machine.mvcc.currentRevision,
      compactRevision: machine.mvcc.compactRevision,
      leases: machine.leases.ids(),
      isAuthEnabled: machine.auth.isEnabled,
      root: machine.auth.user("root"),
      listed: existsSync(list) ? readFileSync(list, "utf8").trimEnd().split("\n") : [],
    };
  } finally {
    await release(data);
  }
}

/** The revision with which the state ends, according to the report of a restore. */
export const revisionIn = (report: string): number =>
  Number(/(?:ends with|the writes after) revision (\d+)/.exec(report)?.[1]);

/** Checks that an appraisal has promised no more than the restore gave, and that it has foreseen the revision. */
export function expectAgreement(
  appraisal: Appraisal | undefined,
  report: string,
  member: LivedMember,
  context: string,
): void {
  const { revision, unapplied, index, lacks } = appraisal as Appraisal;
  const restored = revisionIn(report);
  expect(restored, context).toBeLessThanOrEqual(revision + unapplied);
  if (lacks.includes("the values of some keys")) return;
  expect(restored, context).toBeGreaterThanOrEqual(revision);
  expect(index, context).toBeLessThanOrEqual(member.lastIndexes.get(restored) ?? 1);
  expect(report, context).not.toMatch(/^(doubtful|lost: (the values|writes in|the record))/m);
}

/** The paths of all files, relative to the directory. */
export function filesIn(directory: string): string[] {
  const paths = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return paths.filter((path) => statSync(join(directory, path)).isFile()).sort();
}

export function fingerprintOf(directory: string): string {
  const hash = createHash("sha1");
  for (const path of filesIn(directory)) hash.update(path).update(readFileSync(join(directory, path)));
  return hash.digest("hex");
}
