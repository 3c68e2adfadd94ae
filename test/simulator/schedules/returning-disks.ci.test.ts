/** Schedules in which members start with disks of an earlier time. */
import { describe, expect, test, vi } from "vitest";
import { addRecord, endOfTimeline } from "../../../src/server/archive/lineage.ts";
import { readOverview } from "../../../src/server/archive/overview.ts";
import { Host, type Hosts, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { Lie } from "../archive-lies.ts";
import { type Stage, until } from "../joining/stage.ts";
import { ARCHIVE_URL } from "../sim-archive.ts";
import { joining, restartEmpty, startAll } from "./steps.ts";

describe("copies of three disks from different points in time", () => {
  const WAITS = "the election waits for a peer";

  /** Only the copy of m3 has three keys. */
  async function restoreCopies(hosts: Hosts, { sleep }: Stage): Promise<void> {
    await startAll(hosts);
    const rollbacks = [];
    for (const host of hosts) {
      await host.put("key", host.number);
      await sleep(1_000);
      rollbacks.push(host.copyDisk());
    }
    for (const rollBack of rollbacks) rollBack();
  }

  async function expectKeys(hosts: readonly Host[], count: number): Promise<void> {
    for (const host of hosts) {
      await host.serves();
      expect(host.count("key")).toBe(count);
    }
  }

  /** The member opens its ports, and its disk hangs for this time. */
  function startSlowly(host: Host, { sleep }: Stage, ms: number): void {
    const { disk } = host.pod;
    const lock = disk.lock.bind(disk);
    const awake = sleep(ms);
    disk.lock = (path) => awake.then(() => lock(path));
    host.start();
  }

  test.for([[INITIAL_MEMBERS], joining(1, 2, 3)])(
    "the newest copy leads although it would campaign last, with %s",
    (flags) =>
      play(flags, async (hosts, stage) => {
        const [m1, m2, m3] = hosts;
        await restoreCopies(hosts, stage);
        m3.start("--election-timeout=20000");
        await stage.sleep(45_000);
        m1.start();
        m2.start();
        await expectKeys(hosts, 3);
      }),
  );

  test("the newest copy leads although it would campaign last, and its first election fails", () =>
    play([INITIAL_MEMBERS], async (hosts, stage) => {
      const [m1, m2, m3] = hosts;
      await restoreCopies(hosts, stage);
      let firstTerm: number | undefined;
      stage.network.loses = ({ type, term }) => {
        if (type !== "MsgVote") return false;
        firstTerm ??= term;
        return term === firstTerm;
      };
      m3.start("--election-timeout=20000");
      await stage.sleep(45_000);
      m1.start();
      m2.start();
      await expectKeys(hosts, 3);
    }));

  test("the newest copy leads although each of its votes takes five seconds to sync", () =>
    play([INITIAL_MEMBERS], async (hosts, stage) => {
      const [m1, m2, m3] = hosts;
      await restoreCopies(hosts, stage);
      stage.network.loses = (message) => {
        if (message.type === "MsgPreVoteResp" && !message.reject)
          m3.pod.diskState.stalledUntil = stage.world.now + 5_000;
        return false;
      };
      for (const host of [m3, m1, m2]) host.start();
      await expectKeys(hosts, 3);
    }));

  test.for([true, false])("the newest copy leads although it opens its data last, with --pre-vote=%s", (preVote) =>
    play([INITIAL_MEMBERS, `--pre-vote=${preVote}`], async (hosts, stage) => {
      const [m1, m2, m3] = hosts;
      await restoreCopies(hosts, stage);
      startSlowly(m3, stage, 5_000);
      m1.start();
      m2.start();
      await expectKeys(hosts, 3);
    }),
  );

  test.for(["hangs", "dies"])("the others elect a leader if the awaited member %s", (fate) =>
    play([INITIAL_MEMBERS], async (hosts, stage) => {
      const [m1, m2, m3] = hosts;
      await restoreCopies(hosts, stage);
      startSlowly(m3, stage, 1_000_000);
      m1.start();
      m2.start();
      await m1.logs(WAITS);
      if (fate === "dies") m3.kill();
      await expectKeys([m1, m2], 2);
      expect(m1.logged.includes("no longer waits")).toBe(fate === "hangs");
    }),
  );
});

describe("a disk whose timeline was restored meanwhile", () => {
  const FLAGS = [...joining(1), `--archive=${ARCHIVE_URL}`, "--archive-interval=1s", "--archive-restore"];
  const LOOKS_MS = 20_000;

  async function write(host: Host, { sleep }: Stage, key: string): Promise<void> {
    await host.serves();
    await host.put(key, 1);
    await sleep(4_000);
  }

  /** Leaves the member stopped, with the disk of Monday. Returns the function that gives it the disk of Tuesday again. */
  async function bootOnceWithoutVolume(host: Host, stage: Stage): Promise<() => void> {
    host.start();
    await write(host, stage, "monday");
    const mountVolume = host.copyDisk();
    restartEmpty(host);
    await write(host, stage, "tuesday");
    const unmountVolume = host.copyDisk();
    mountVolume();
    return unmountVolume;
  }

  async function chooseAsAdvised(host: Host, { archive }: Stage): Promise<void> {
    const timeline = /--timeline (\w+)/.exec(host.logged)?.[1] ?? "";
    const overview = await readOverview(archive.stored);
    const replaces = overview.tips.filter((tip) => tip.history !== timeline).map(endOfTimeline);
    await addRecord(archive.stored, overview, { history: timeline, event: "chosen", writer: "command", replaces });
  }

  test("does not serve until the operator chooses it, even if the archive fails later", () =>
    play(FLAGS, async ([host], stage) => {
      const { archive, random, counts, sleep } = stage;
      const expectWaiting = () => sleep(LOOKS_MS).then(() => expect(host.pod.process?.state).toBe("waiting"));
      await bootOnceWithoutVolume(host, stage);
      host.start();
      await expectWaiting();
      archive.faultShare = 1;
      await expectWaiting();
      archive.faultShare = 0;
      archive.stored.lie = new Lie(random, counts, "empty answer");
      await expectWaiting();
      archive.stored.lie = undefined;

      await chooseAsAdvised(host, stage);
      await host.serves();
      expect([host.count("monday"), host.count("tuesday")]).toEqual([1, 0]);
    }));

  test("serves only while the archive is away, and keeps the writes of that time", () =>
    play(FLAGS, async ([host], stage) => {
      await bootOnceWithoutVolume(host, stage);
      stage.archive.faultShare = 1;
      host.start();
      await write(host, stage, "wednesday");
      stage.archive.faultShare = 0;
      await stage.sleep(5_000);
      expect(host.pod.process?.state).toBe("waiting");
      await host.logs("Keep the outdated data");
      host.kill();
      host.start();
      await stage.sleep(LOOKS_MS);
      expect(host.pod.process?.state).toBe("waiting");
      await chooseAsAdvised(host, stage);
      await host.serves();
      expect(host.count("wednesday")).toBe(1);
    }));

  test("three members that have started unchecked all stop, and serve again after a choice", () =>
    play([...FLAGS, ...joining(1, 2, 3)], async (hosts, stage) => {
      const statesLater = () => stage.sleep(LOOKS_MS).then(() => hosts.map(({ pod }) => pod.process?.state));
      await startAll(hosts);
      await write(hosts[0], stage, "monday");
      const mounts = hosts.map((host) => host.copyDisk());
      for (const host of hosts) restartEmpty(host);
      for (const host of hosts) await write(host, stage, "tuesday");
      for (const mount of mounts) mount();
      stage.archive.faultShare = 1;
      await startAll(hosts);
      stage.archive.faultShare = 0;
      expect(await statesLater()).toEqual(["waiting", "waiting", "waiting"]);
      await chooseAsAdvised(hosts[0], stage);
      expect(await statesLater()).toEqual(["serving", "serving", "serving"]);
    }));

  test("once it is chosen, the data below the mount point does not serve", () =>
    play(FLAGS, async ([host], stage) => {
      const unmountVolume = await bootOnceWithoutVolume(host, stage);
      host.start();
      await host.logs("is outdated");
      await chooseAsAdvised(host, stage);
      await write(host, stage, "wednesday");
      unmountVolume();
      host.start();
      await stage.sleep(LOOKS_MS);
      expect(host.pod.process?.state).toBe("waiting");
    }));

  test.for(["idle", "busy"])(
    "is not outdated if it was %s while staging was restored with the same member id",
    (load) =>
      play(FLAGS, async ([production], stage) => {
        production.start();
        await write(production, stage, "production");
        const own = (await readOverview(stage.archive.stored)).tips[0]?.history;
        const otherNetwork = stage.another("staging ", { founders: 1, members: 1 });
        otherNetwork.ledger.isIdle = true;
        const staging = new Host(otherNetwork, 1, ["--wal-segment-bytes=65536", ...FLAGS]);
        staging.start();
        await write(staging, stage, "staging");
        expect(staging.server.memberId).toBe(production.server.memberId);
        if (load === "busy") await write(production, stage, "later");

        const expectOwnTimelineAdvised = async (): Promise<void> => {
          const advice = () => production.server.measure().archive?.problems.get("rival");
          await until(stage, "production reports the other timeline", () => advice() !== undefined);
          expect(advice()).toMatch(new RegExp(`^the archive also has .*staging.*--timeline ${own}`));
        };
        await expectOwnTimelineAdvised();
        await stage.sleep(4_000);
        production.kill();
        production.start();
        await production.serves();
        await expectOwnTimelineAdvised();
      }),
  );

  test("is not stopped by staging with the same member id that was restored after its unchecked start", () =>
    play(FLAGS, async ([production], stage) => {
      production.start();
      await write(production, stage, "production");
      production.kill();
      let isPartitioned = true;
      const seenBy = stage.archive.seenBy.bind(stage.archive);
      vi.spyOn(stage.archive, "seenBy").mockImplementationOnce((...settings) => {
        const archive = seenBy(...settings);
        return {
          ...archive,
          list: (...range) => (isPartitioned ? Promise.reject(new Error("no route")) : archive.list(...range)),
        };
      });
      production.start();
      await production.serves();
      await production.logs("could not check whether a restore");
      const otherNetwork = stage.another("staging ", { founders: 1, members: 1 });
      otherNetwork.ledger.isIdle = true;
      const staging = new Host(otherNetwork, 1, ["--wal-segment-bytes=65536", ...FLAGS]);
      staging.start();
      await staging.serves();
      await stage.sleep(4_000);
      isPartitioned = false;
      await production.logs("staging");
      await stage.sleep(LOOKS_MS);
      expect(production.pod.process?.state).toBe("serving");
    }));

  test("serves if the restore was a staging copy at another address", () =>
    play(FLAGS, async ([production, staging], stage) => {
      production.start();
      await write(production, stage, "production");
      production.kill();
      staging.start(...joining(2));
      await write(staging, stage, "staging");
      expect(staging.count("production")).toBe(1);
      production.start();
      await stage.sleep(LOOKS_MS);
      expect(production.pod.process?.state).toBe("serving");
    }));
});
