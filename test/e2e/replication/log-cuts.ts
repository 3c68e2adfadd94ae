import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { reconnecting } from "../../support/agreement.ts";
import type { Cluster, MemberProcess } from "../../support/cluster.ts";
import { until } from "../../support/until.ts";

/** Even with `SHORT_LOG`, a member keeps up to 256 KiB of entries in memory. This many fillers displace them. */
const MIN_FILLERS = 100;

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

/** Like `cutAnew`, but fills the logs itself. A few large puts cost much less than the small puts of a load. */
export async function fillUntilCut(cluster: Cluster, members = cluster.members): Promise<void> {
  let isOver = false;
  const put = () => reconnecting(() => cluster.client(members[0]).put("filler", "x".repeat(3_000)));
  const fill = async (): Promise<void> => {
    for (let puts = 0; puts < MIN_FILLERS || !isOver; puts++) await put();
  };
  // The cut must remove an entry that a stopped member lacks.
  await put();
  await Promise.all([cutAnew(members).finally(() => (isOver = true)), fill()]);
}
