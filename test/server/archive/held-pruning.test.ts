/** Simulated members that must not prune yet. */
import { expect, test, vi } from "vitest";
import { must } from "../../../raft/assert.ts";
import { type Stage, until } from "../../simulator/joining/stage.ts";
import { startAll } from "../../simulator/schedules/steps.ts";
import { ARCHIVE_URL } from "../../simulator/sim-archive.ts";
import { type Host, INITIAL_MEMBERS, play } from "../member/timeline/branch-scene.ts";

const budget = vi.hoisted(() => ({ hasMemory: false }));
vi.mock(import("../../simulator/sim-archive.ts"), async (load) => {
  const original = await load();
  const drawReplayBudget: typeof original.drawReplayBudget = (random) => ({
    ...original.drawReplayBudget(random),
    hasMemory: () => budget.hasMemory,
  });
  return { ...original, drawReplayBudget };
});

const FLAGS = [INITIAL_MEMBERS, `--archive=${ARCHIVE_URL}`, "--archive-interval=1s", "--archive-retention=20s"];

const pathsIn = ({ archive }: Stage, pattern: RegExp): string[] =>
  [...archive.stored.objects.keys()].filter((path) => pattern.test(path)).sort();
const basesIn = (stage: Stage): string[] => pathsIn(stage, /\/base\//);
const problemsOf = (hosts: readonly Host[]): string[] =>
  hosts.flatMap(({ server }) => [...(server.measure().archive?.problems.keys() ?? [])]);

async function restart(hosts: readonly Host[]): Promise<void> {
  for (const host of hosts) host.kill();
  for (const host of hosts) host.start();
  for (const host of hosts) await host.serves();
}

async function twoBases(host: Host, stage: Stage): Promise<string[]> {
  await until(stage, "there are two bases", async () => {
    await host.put("key", 1);
    return pathsIn(stage, /\/seals\/.*\.db\.gz/).length === 2;
  });
  return basesIn(stage);
}

test("checksums do not overrule a failed replay in a full store, also under the next leader after a restart", () =>
  play(FLAGS, async (hosts, stage) => {
    const [leader, ...followers] = await startAll(hosts);
    const [usable = "", broken = ""] = await twoBases(leader, stage);
    const { stored } = stage.archive;
    const checksum = stored.checksum.bind(stored);
    const sealed = await checksum(broken);
    stored.objects.set(broken, must(stored.objects.get(usable), "the first base"));
    stored.checksum = async (path) => (path === broken ? sealed : await checksum(path));
    stage.archive.putsLeft = 0;
    budget.hasMemory = true;
    await leader.logs("it has another state");
    budget.hasMemory = false;
    await stage.sleep(3_000);
    leader.kill();
    await restart(followers);
    await stage.sleep(50_000);
    expect(basesIn(stage)).toEqual([usable, broken]);
    expect(problemsOf(followers)).toContain("verification");

    stage.archive.putsLeft = Infinity;
    await until(stage, "the archive is repaired", () => problemsOf(followers).length === 0);
    await until(stage, "the first base is pruned", () => !basesIn(stage).includes(usable));
  }));

test("an unknown retention is a problem of its own, until the member tells it", () =>
  play(FLAGS, async (hosts, stage) => {
    const [absent, ...others] = await startAll(hosts);
    await twoBases(absent, stage);
    for (const host of hosts) host.kill();
    for (const { pod } of others) await pod.disk.remove("/data/member/archive-notes");
    await restart(others);
    await until(stage, "a problem", () => problemsOf(others).length > 0);
    expect(problemsOf(others)).toEqual(["retention"]);
    await restart([absent]);
    await until(stage, "the problem has ended", () => problemsOf(hosts).length === 0);
  }));
