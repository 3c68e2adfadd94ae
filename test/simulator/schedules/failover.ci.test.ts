/** A failover beside a site that may still run, and with an archive that is ahead of the replicas. */
import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { type Archive, WrongKeyError } from "../../../src/server/archive/archive.ts";
import type { Recovery } from "../../../src/tools/cli/repair/force/force-command.ts";
import { playOnStage } from "../../server/member/timeline/branch-scene.ts";
import { forceNewCluster, orderVoters } from "../joining/commands.ts";
import type { Pod } from "../joining/fleet.ts";
import { expectRetired, noteCopies } from "../joining/sites/checks.ts";
import { giveUp } from "../joining/sites/failovers.ts";
import { converge, type Stage, until, writeAt } from "../joining/stage.ts";
import { MemoryArchive } from "../sim-archive.ts";

/** All writes are uploaded, and all members have called each other, after this time. */
const SETTLED_MS = 8_000;
const DAY_MS = 86_400_000;

interface Sites extends Stage {
  readonly voters: readonly Pod[];
  readonly replica: Pod;
  /** Runs the command at `replica`, with --confirm-lost. */
  readonly force: (options?: Partial<Recovery>) => Promise<string>;
}

function withSites({ members = 1, replicas = 1, archives = true }, script: (sites: Sites) => Promise<void>) {
  const setup = {
    flags: "sized",
    founders: members,
    members,
    replicas,
    archives,
    intervalSeconds: 1,
    retentionSeconds: 3_600,
  } as const;
  return playOnStage(setup, async (stage) => {
    const { fleet } = stage;
    for (const pod of fleet.members) fleet.switchOn(pod, 0);
    await converge(stage, "the bootstrap");
    await stage.sleep(SETTLED_MS);
    const replica = must(fleet.standby[0], "a replica");
    const archive = archives ? stage.archive.stored : undefined;
    const force: Sites["force"] = (options) =>
      forceNewCluster(stage, replica, { isLossConfirmed: true, archive, ...options });
    await script({ ...stage, voters: fleet.wanted, replica, force });
  });
}

/** The link fails first, and the voters later. The ledger still demands all their writes. */
async function loseSiteLate(sites: Sites): Promise<void> {
  sites.faults.separate(sites.voters);
  for (let uploads = 0; uploads < 4; uploads++) {
    await writeAt(sites, sites.voters);
    await sites.sleep(2_000);
  }
  for (const pod of sites.voters) sites.fleet.powerOff(pod);
}

const logEndOf = ({ process }: Pod): number => must(process?.applied, "a running member").appliedIndex;

test.for([-DAY_MS, DAY_MS])("an idle site is found alive by a clock that is %i ms off", (offsetMs) =>
  withSites({}, async (sites) => {
    const { voters, replica, force } = sites;
    const reconnect = giveUp(sites, voters, [replica]);
    replica.clock.wallOffsetMs += offsetMs;
    await sites.sleep(SETTLED_MS);
    expect(await force({ skipsArchived: true })).toMatch(/are alive.*--even-if-alive; nothing was changed/);
    replica.clock.wallOffsetMs -= offsetMs;
    expect(await force({ overridesLife: true })).toContain("m11 leads");
    reconnect();
    await expectRetired(sites, voters);
    await writeAt(sites, [replica]);
  }),
);

test("a site that has failed just now is replaced with all its archived writes", () =>
  withSites({}, async (sites) => {
    await loseSiteLate(sites);
    const plan = /Source: m11.* s old.*\nArchive: .*m11 applies them first.\nSigns of life: none/;
    expect(await sites.force()).toMatch(plan);
    await writeAt(sites, [sites.replica]);
  }));

test("archived writes that cannot be read stop the command, until the operator gives them up", () =>
  withSites({}, async (sites) => {
    const { replica, force } = sites;
    await loseSiteLate(sites);
    const end = logEndOf(replica);
    expect(await force({ isLossConfirmed: false })).toMatch(
      /Source: .*applies them first.*Signs of life: none.*add --confirm-lost/s,
    );
    const { objects } = sites.archive.stored;
    const intact = new MemoryArchive(objects);
    const changed = (change: Partial<Archive>) => Object.assign(new MemoryArchive(intact.objects), change);
    const get = (path: string) => {
      if (path.includes("/log/")) throw new WrongKeyError("it is encrypted");
      return intact.get(path);
    };
    const lost = must([...objects.keys()].filter((path) => path.includes("/log/")).at(-2), "a log object");
    objects.delete(lost);
    for (const [archive, reason] of [
      [changed({ get }), "need --archive-identity-file"],
      [changed({ list: () => new Promise(() => undefined) }), "no answer within"],
      [new MemoryArchive(), "empty or not mounted"],
      [sites.archive.stored, "they cannot be read .the object with entry"],
      [intact, "m11 refuses: it cannot apply"],
    ] as const) {
      expect(await force({ archive, overridesLife: true })).toMatch(
        new RegExp(`${reason}.*--skip-archived-writes; nothing was changed`),
      );
    }
    await sites.sleep(SETTLED_MS);
    expect(logEndOf(replica)).toBe(end);
    expect(await force({ skipsArchived: true })).toContain("m11 leads");
  }));

test.for([1, 3])("a power loss after %i archived objects were appended loses nothing", (appended) =>
  withSites({}, async (sites) => {
    const { replica, force } = sites;
    await loseSiteLate(sites);
    const { stored } = sites.archive;
    const archive = new MemoryArchive(stored.objects);
    const get = stored.get.bind(stored);
    // The member reads all four objects once before it appends the first.
    let readsLeft = 4 + appended + 1;
    stored.get = (path) => {
      if (path.includes("/log/") && --readsLeft === 0) replica.process?.end("power loss");
      return get(path);
    };
    const end = logEndOf(replica);
    expect(await force({ archive })).toContain("run this command again");
    await until(sites, "the replica has a part of the writes", () => logEndOf(replica) > end);
    expect(await force()).toContain("m11 applies them first");
    await writeAt(sites, [replica]);
  }),
);

const revisionOf = ({ process }: Pod): number => must(process?.applied, "a running member").mvcc.currentRevision;

test("a site that has served all the time stops when it meets the promoted one, as the plan has said", () =>
  withSites({ members: 3, replicas: 2, archives: false }, async (sites) => {
    const { fleet, voters, force, sleep } = sites;
    const reconnect = giveUp(sites, voters, fleet.standby);
    await sleep(SETTLED_MS);
    expect(await force()).toMatch(/cannot look for them.*The old site will stop.*The voters are/s);
    await writeAt(sites, fleet.members);
    const expectCopies = noteCopies(sites, voters);
    reconnect();
    await expectRetired(sites, voters);
    expectCopies();
    await writeAt(sites, fleet.standby);
  }));

test("of two promotions, the one with the higher revision stays, although the other is later", () =>
  withSites({ replicas: 3, archives: false }, async (sites) => {
    const { fleet, ledger, voters, replica, sleep } = sites;
    const [second, late] = [must(fleet.standby[1], "a second replica"), must(fleet.standby[2], "a third replica")];
    const reconnect = giveUp(sites, [late], [replica, second]);
    for (const pod of voters) fleet.powerOff(pod);
    await sleep(SETTLED_MS);
    expect(await sites.force({ voters: [replica.name] })).toContain("m11 leads");
    await writeAt(sites, [second]);
    await sleep(SETTLED_MS);
    // A second promotion raises the revision far above that of the clock.
    ledger.giveUp([replica]);
    fleet.powerOff(replica);
    await sleep(SETTLED_MS);
    expect(await forceNewCluster(sites, second, { isLossConfirmed: true })).toContain("m12 leads");
    await sleep(SETTLED_MS);
    expect(await forceNewCluster(sites, late, { isLossConfirmed: true })).toContain("m13 leads");
    await writeAt(sites, [second, late]);
    expect(revisionOf(second)).toBeGreaterThan(revisionOf(late));
    reconnect();
    await expectRetired(sites, [late]);
    await writeAt(sites, [second]);
  }));

test("the archive replaces entries that the survivor has never committed", () =>
  withSites({ members: 3 }, async (sites) => {
    const { fleet, faults, ledger, voters, sleep } = sites;
    const leads = ({ process }: Pod) => process?.server?.status().leader === process?.server?.memberId;
    const survivor = must(voters.find(leads), "a leader");
    const lost = fleet.members.filter((pod) => pod !== survivor);
    faults.separate([survivor]);
    for (let writes = 0; writes < 20; writes++) void ledger.write(must(survivor.process, "a process"));
    await writeAt(sites, lost);
    await sleep(SETTLED_MS);
    for (const pod of lost) fleet.powerOff(pod);
    const options = { isLossConfirmed: true, archive: sites.archive.stored };
    expect(await forceNewCluster(sites, survivor, options)).toContain("applies them first");
    await writeAt(sites, [survivor]);
  }));

test("set-voters finds the promoted member, although it has begun with a replica of the former timeline", () =>
  withSites({ replicas: 2, archives: false }, async (sites) => {
    const { faults, fleet, voters, replica, sleep } = sites;
    const late = must(fleet.standby[1], "a second replica");
    giveUp(sites, voters, [replica]);
    const reconnect = faults.separate([late]);
    await sleep(SETTLED_MS);
    expect(await sites.force()).toContain("m11 leads");
    const output = await orderVoters(sites, [late], (line) => {
      if (line.includes("no leader answers")) reconnect();
    });
    expect(output).toContain("The voters are m12.");
  }));
