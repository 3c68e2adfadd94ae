/** Recoveries after which clients must not see a revision again. */
import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { createProgress } from "../../../src/platform/logging/progress.ts";
import { NEWEST, readCatalogs } from "../../../src/server/archive/catalog.ts";
import { chooseTimeline } from "../../../src/server/archive/which-timeline-to-restore.ts";
import { restoreArchive } from "../../../src/server/recovery/restore/restore-archive.ts";
import { configWith, Machine } from "../../server/datadir/machine.ts";
import { type Host, type Hosts, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { restored } from "../checkers/archive.ts";
import { forceNewCluster } from "../joining/commands.ts";
import { SeenRevisions } from "../joining/seen-revisions.ts";
import type { Stage } from "../joining/stage.ts";
import { ARCHIVE_URL } from "../sim-archive.ts";
import { wallClockOf } from "../sim-env.ts";
import { peerUrl } from "../sim-network.ts";
import { joining, restartEmpty, startAll } from "./steps.ts";

const THREE = joining(1, 2, 3);
const ARCHIVE = [`--archive=${ARCHIVE_URL}`, "--archive-interval=1s"];
const UPLOADED_MS = 5_000;
const YEAR_MS = 365 * 86_400_000;

const processOf = ({ pod }: Host) => must(pod.process, "a process");
const revisionOf = ({ server }: Host): number => server.state.mvcc.currentRevision;

async function write(host: Host, seen: SeenRevisions, key: string): Promise<void> {
  await host.put(key, 1);
  seen.written(processOf(host), key, revisionOf(host));
}

/** Returns a stopped survivor that lacks the last write. The other two members are lost. */
async function loseQuorum(hosts: Hosts, stage: Stage) {
  const seen = new SeenRevisions(stage);
  const [leader, other, survivor] = await startAll(hosts);
  await write(leader, seen, "kept");
  await survivor.serves();
  survivor.kill();
  await write(leader, seen, "lost");
  await stage.sleep(UPLOADED_MS);
  const lost = [leader, other];
  for (const host of lost) host.kill();
  return { seen, survivor, lost };
}

async function startAndForce(stage: Stage, host: Host, options: Parameters<typeof forceNewCluster>[2] = {}) {
  host.start();
  await host.logs("joined the cluster's peers");
  const said = await forceNewCluster(stage, host.pod, { isLossConfirmed: true, ...options });
  await host.serves();
  return said;
}

test("a forced cluster continues above the lost revisions, also on members that join, and when it is forced again", () =>
  play(THREE, async (hosts, stage) => {
    const { seen, survivor, lost } = await loseQuorum(hosts, stage);
    const said = await startAndForce(stage, survivor);
    seen.recovered(processOf(survivor));
    expect(said).toContain(`The revision is now ${revisionOf(survivor)},`);
    expect(survivor.logged).toMatch(/revision 2\) by members that are gone[\s\S]*removed member/);
    for (const host of lost) restartEmpty(host);
    for (const host of lost) await host.serves();
    expect(new Set(hosts.map(revisionOf)).size).toBe(1);

    const next = must(lost[0], "a member");
    await write(next, seen, "between");
    for (const host of hosts) host.kill();
    await startAndForce(stage, next);
    seen.recovered(processOf(next));
    expect(["kept", "lost", "between"].map((key) => next.count(key))).toEqual([1, 0, 1]);
  }));

test("--keep-revision continues with the revision and the former values of the survivor", () =>
  play(THREE, async (hosts, stage) => {
    const { survivor } = await loseQuorum(hosts, stage);
    expect(await startAndForce(stage, survivor, { keepsRevision: true })).toMatch(/join by themselves\.$/);
    expect(survivor.server.state.mvcc).toMatchObject({ currentRevision: 2, compactRevision: -1 });
  }));

test("a copy from before an earlier raise is forced above that raise", () =>
  play(THREE, async (hosts, stage) => {
    const { seen, survivor } = await loseQuorum(hosts, stage);
    const rollBack = survivor.copyDisk();
    await startAndForce(stage, survivor);
    await write(survivor, seen, "first");
    rollBack();
    await startAndForce(stage, survivor);
    seen.recovered(processOf(survivor));
    expect(survivor.count("first")).toBe(0);
  }));

test("the archive continues across a raise, and keeps a clock that is behind from lowering the next raise", () =>
  play([...THREE, ...ARCHIVE], async (hosts, stage) => {
    const { stored: archive } = stage.archive;
    const { seen, survivor } = await loseQuorum(hosts, stage);
    const rollBack = survivor.copyDisk();
    await startAndForce(stage, survivor, { archive, skipsArchived: true });
    await stage.sleep(UPLOADED_MS);
    await write(survivor, seen, "first");
    await stage.sleep(UPLOADED_MS);
    const catalog = chooseTimeline(ARCHIVE_URL, await readCatalogs(archive), NEWEST, undefined);
    const now = wallClockOf(stage.world, survivor.pod.clock);
    const { mvcc } = await restored(archive, catalog, NEWEST, processOf(survivor).config, now);
    const revisions = ["kept0", "lost0", "first0"].map((key) => mvcc.get(key, mvcc.currentRevision)?.createRevision);
    expect(revisions).toEqual([2, undefined, revisionOf(survivor)]);

    rollBack();
    survivor.pod.clock.wallOffsetMs -= 20 * YEAR_MS;
    await startAndForce(stage, survivor, { archive, skipsArchived: true });
    seen.recovered(processOf(survivor));
  }));

test("a second restore of the archive continues above a first one that has archived nothing", () =>
  play([...joining(1), ...ARCHIVE, "--archive-restore"], async ([initialMember], stage) => {
    const seen = new SeenRevisions(stage);
    initialMember.start();
    await initialMember.serves();
    await write(initialMember, seen, "archived");
    await stage.sleep(UPLOADED_MS);
    for (const key of ["first", "second"]) {
      restartEmpty(initialMember, "--archive-read-only");
      await initialMember.serves();
      seen.recovered(processOf(initialMember));
      await write(initialMember, seen, key);
    }
  }));

test("the command waits for a survivor that needs ten seconds to answer", () =>
  play(THREE, async (hosts, stage) => {
    const { survivor } = await loseQuorum(hosts, stage);
    survivor.start();
    await survivor.logs("joined the cluster's peers");
    stage.world.hold(processOf(survivor), 10_000);
    expect(await forceNewCluster(stage, survivor.pod, { isLossConfirmed: true })).toContain("The revision is now");
  }));

test("a restore of three members continues above a timeline of which only the records are left", () =>
  play([...joining(1), ...ARCHIVE, "--archive-restore"], async ([initialMember], stage) => {
    const { stored: archive } = stage.archive;
    for (const key of ["first", "second"]) {
      restartEmpty(initialMember);
      await initialMember.serves();
      await initialMember.put(key, 1);
      await stage.sleep(UPLOADED_MS);
    }
    const seen = revisionOf(initialMember);
    expect(seen).toBeGreaterThan(1e12);
    initialMember.kill();
    const [timeline, lost] = (await readCatalogs(archive)).map((catalog) => catalog.history);
    for (const path of archive.objects.keys()) if (path.startsWith(`${lost}/`)) archive.objects.delete(path);

    const restoreAt = async (time: number): Promise<number> => {
      const config = configWith(INITIAL_MEMBERS, "--name=m1", `--initial-advertise-peer-urls=${peerUrl(1)}`);
      const progress = createProgress(
        () => undefined,
        () => 0,
      );
      const deps = { ...new Machine().deps, archive, config, progress, signal: new AbortController().signal };
      return (await restoreArchive({ pointInTime: NEWEST, history: timeline }, { ...deps, wallClock: () => time }))
        .revision;
    };
    const now = wallClockOf(stage.world, initialMember.pod.clock);
    const revision = await restoreAt(now);
    expect(revision).toBeGreaterThan(seen + 1e9);
    expect(await restoreAt(now + YEAR_MS)).toBe(revision);
  }));

test("a survivor without room for a log file refuses the raise, and can still be forced with --keep-revision", () =>
  play(THREE, async (hosts, stage) => {
    const { survivor } = await loseQuorum(hosts, stage);
    survivor.start();
    await survivor.logs("joined the cluster's peers");
    const { disk } = survivor.pod;
    const { before } = disk;
    disk.before = (operation) => {
      if (operation.kind !== "allocate" || !operation.path.includes("/wal/")) return before(operation);
      throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
    };
    const force = (keepsRevision: boolean) =>
      forceNewCluster(stage, survivor.pod, { isLossConfirmed: true, keepsRevision });
    expect(await force(false)).toMatch(/has no room.*--keep-revision; nothing was changed$/);
    expect(await force(true)).toMatch(/join by themselves\.$/);
  }));
