import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { MemberProcess } from "../support/cluster.ts";
import { until } from "../support/until.ts";

export async function segmentsOf(member: MemberProcess): Promise<string[]> {
  return (await readdir(join(member.dataDir, "member", "wal"))).filter((name) => name.endsWith(".wal")).sort();
}

/** Resolves when the logs of these members contain no entry that they contain now. */
export async function cutAnew(members: readonly MemberProcess[]): Promise<void> {
  await Promise.all(
    members.map(async (member) => {
      const newest = (await segmentsOf(member)).at(-1) ?? "";
      await until(`${member.name} cuts its log`, async () => ((await segmentsOf(member))[0] ?? "") > newest);
    }),
  );
}
