/** A stopped member of Quorate is turned into one of a real etcd, which continues in the same cluster. */
import { describe, expect, test, vi } from "vitest";
import { type Cluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { addMember, endpointsOf, idOf, NOT_STRICT, patiently, removeMember } from "../../support/reconfigure.ts";
import { contentOf, load } from "../backup/data-moves.ts";

vi.setConfig({ testTimeout: 240_000 });

/** Runs `quorate adopt --back` on a stopped member, and starts etcd on its directory with the same flags. */
async function returnMember(from: Cluster, member: MemberProcess): Promise<MemberProcess> {
  const result = await run(quorate, ["adopt", "--back", member.dataDir]);
  expect(result).toEqual({
    code: 0,
    stdout: expect.stringContaining("is a data directory of etcd"),
    // A slow run prints its progress.
    stderr: expect.stringMatching(/^(.+: \d+( of \d+)? MiB\n)*$/),
  });
  const etcd = from.replace(member, member.variant([], etcdBinary));
  etcd.start();
  return etcd;
}

describe("quorate adopt --back", () => {
  test("etcd continues as the same members, after a stop and after a crash", async () => {
    const mixed = await startForTest(1, [NOT_STRICT], etcdBinary);
    const first = mixed.member(0);
    const promoted = await addMember(mixed, "promoted", { learner: true });
    await promoted.ready();
    await patiently([first.endpoint], "member", "promote", await idOf(mixed, promoted));
    const added = await addMember(mixed, "added");
    await added.ready();
    const removed = await addMember(mixed, "removed");
    await removed.ready();
    await removeMember(mixed, removed);
    await load(mixed.client(first));
    const members = await etcdctl([first.endpoint], "member", "list");

    for (const [member, signal] of [
      [promoted, "SIGKILL"],
      [added, "SIGTERM"],
    ] as const) {
      await etcdctl([member.endpoint], "put", `before/${member.name}`, "1");
      await member.kill(signal);
      await etcdctl([first.endpoint], "put", `meanwhile/${member.name}`, "1");
      const etcd = await returnMember(mixed, member);
      await mixed.ready([etcd]);
      await etcdctl([etcd.endpoint], "put", `after/${member.name}`, "1");
    }
    expect(await etcdctl([first.endpoint], "member", "list")).toBe(members);
    // etcd 3.5 and 3.6 also change the v2 store that they got from Quorate.
    const printed = await patiently([first.endpoint], "member", "add", "later", "--learner", "--peer-urls=http://a:1");
    const [, id] = /Member +([0-9a-f]+) added/.exec(printed) ?? [];
    await patiently([first.endpoint], "member", "update", id as string, "--peer-urls=http://b:1");
    await patiently([first.endpoint], "member", "remove", id as string);
    const known = await contentOf(mixed.client(first));
    for (const member of mixed.members) expect(await contentOf(mixed.client(member))).toEqual(known);
    expect(await etcdctl(endpointsOf(mixed), "endpoint", "hashkv")).toContain(String(known.hash));
  });
});
