/** etcd's flag --force-new-cluster in the hands of an operator who forgets it, or puts it on every machine. */
import { expect, test } from "vitest";
import { type Host, type Hosts, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { type Stage, until } from "../joining/stage.ts";
import { ARCHIVE_URL } from "../sim-archive.ts";
import { joining, restartEmpty, startAll } from "./steps.ts";

const FLAG = "--force-new-cluster";
const THREE = joining(1, 2, 3);
const ARCHIVE = [`--archive=${ARCHIVE_URL}`, "--archive-interval=1s"];
const UPLOADED_MS = 5_000;
const YEAR_MS = 365 * 86_400_000;

const revisionOf = ({ server }: Host): number => server.state.mvcc.currentRevision;
const hasYielded = ({ pod }: Host): boolean => pod.process?.state === "withdrawn";
const membersAt = ({ server }: Host): number => server.state.cluster.members().length;

async function force(host: Host): Promise<void> {
  host.start(FLAG);
  await host.serves();
}

/** `first` misses a write, and starts long before the others. */
async function expectNoLossInPowerCut(hosts: Hosts, first: Host, stage: Stage): Promise<void> {
  const others = hosts.filter((host) => host !== first) as [Host, Host];
  const key = `without-m${first.number}`;
  first.kill();
  await others[0].serves();
  await others[0].put(key, 1);
  for (const host of others) host.kill();
  first.start(FLAG);
  await stage.sleep(30_000);
  expect(first.logged).toMatch(/has no effect .*quorate restore/);
  for (const host of others) host.start(FLAG);
  for (const host of hosts) await host.serves();
  expect([membersAt(first), first.count(key)]).toEqual([3, 1]);
}

test("the flag stays on every machine: the empty members join, and no member is removed again", () =>
  play(THREE, async (hosts, stage) => {
    const [survivor, ...lost] = await startAll(hosts);
    await survivor.put("kept", 1);
    survivor.kill();
    for (const host of lost) restartEmpty(host, FLAG);
    await force(survivor);
    expect(revisionOf(survivor)).toBeGreaterThan(1e9);
    for (const host of lost) await host.serves();
    await stage.sleep(10_000);
    for (const host of hosts) await expectNoLossInPowerCut(hosts, host, stage);

    restartEmpty(survivor, FLAG);
    await survivor.serves();
    await expectNoLossInPowerCut(hosts, survivor, stage);

    // A second disaster.
    const before = revisionOf(survivor);
    for (const host of hosts) host.kill();
    survivor.start();
    await survivor.logs("joined the cluster's peers");
    survivor.kill();
    await force(survivor);
    expect([membersAt(survivor), survivor.count("kept")]).toEqual([1, 1]);
    expect(revisionOf(survivor)).toBeGreaterThan(before + 1e9);
  }));

test.for(["at once", "one by one"])("intact members that get the flag %s stay one cluster", (how) =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    await startAll(hosts);
    for (const host of hosts) {
      host.kill();
      host.start(FLAG);
      if (how === "one by one") await host.serves();
    }
    for (const host of hosts) await host.serves();
    expect(hosts.map(revisionOf)).toEqual([1, 1, 1]);
    await expectNoLossInPowerCut(hosts, hosts[0], stage);
  }),
);

test("members that get the flag after the first one has continued alone serve no client, also while it is away", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [first, ...others] = await startAll(hosts);
    for (const host of hosts) host.kill();
    await force(first);
    for (const host of others) host.start(FLAG);
    for (const host of others) await until(stage, "it yields", () => hasYielded(host));
    first.kill();
    await stage.sleep(30_000);
    for (const { logged } of others) expect(logged).not.toMatch(/forcing a new cluster|"state":"serving"/);
  }));

test("members that get the flag while they are partitioned yield to the highest revision when they meet", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [, written] = await startAll(hosts);
    for (const host of hosts) {
      host.kill();
      host.links("cut");
    }
    for (const host of hosts) await force(host);
    const ranks = hosts.map(revisionOf);
    await written.put("alone", 1);
    for (const host of hosts) host.links("mend");
    await stage.sleep(60_000);
    const [winner, ...others] = hosts.toSorted((a, b) => Number(hasYielded(a)) - Number(hasYielded(b)));
    await winner?.serves();
    expect(others.map(hasYielded)).toEqual([true, true]);
    expect(winner?.number).toBe(ranks.indexOf(Math.max(...ranks)) + 1);
  }));

test("empty members with the flag bootstrap no cluster", () =>
  play(THREE, async (hosts, stage) => {
    const [flagged, ...others] = hosts;
    flagged.start(FLAG);
    for (const host of others) host.start();
    await stage.sleep(30_000);
    expect(flagged.logged).toContain("--force-new-cluster needs the data of a member");
    for (const { logged } of hosts) expect(logged).not.toContain("bootstrapping the cluster");
  }));

test("the flag raises the revision above the archive, also with a clock that is behind", () =>
  play([INITIAL_MEMBERS, ...ARCHIVE], async (hosts, stage) => {
    const [first, second] = await startAll(hosts);
    await stage.sleep(UPLOADED_MS);
    for (const host of hosts) host.kill();
    await force(first);
    await first.put("key", 1);
    await stage.sleep(UPLOADED_MS);
    const seen = revisionOf(first);
    first.kill();
    second.pod.clock.wallOffsetMs -= 20 * YEAR_MS;
    await force(second);
    expect(revisionOf(second)).toBeGreaterThan(seen);
  }));

test("an archive that does not answer keeps no member down", () =>
  play([INITIAL_MEMBERS, ...ARCHIVE], async (hosts, stage) => {
    const [survivor] = await startAll(hosts);
    for (const host of hosts) host.kill();
    stage.archive.stored.list = () => new Promise(() => undefined);
    await force(survivor);
    expect(survivor.logged).toContain("cannot read the revisions in the archive");
    expect(revisionOf(survivor)).toBeGreaterThan(1e9);
  }));
