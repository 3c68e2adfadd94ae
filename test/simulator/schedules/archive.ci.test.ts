/** Schedules in which a mistake would lose or expose archived writes. */
import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ENCRYPTED } from "../../../src/server/archive/archive.ts";
import { readCatalogs } from "../../../src/server/archive/catalog.ts";
import { type Host, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { Lie } from "../archive-lies.ts";
import { restored } from "../checkers/archive.ts";
import { RECIPIENT } from "../joining/fleet.ts";
import { type Stage, until } from "../joining/stage.ts";
import { ARCHIVE_URL, isObject, objectAt } from "../sim-archive.ts";
import { wallClockOf } from "../sim-env.ts";
import { joining, restartEmpty, startAll, tryPut } from "./steps.ts";

const ARCHIVE = [`--archive=${ARCHIVE_URL}`, "--archive-interval=1s"];
const UPLOADED_MS = 4_000;

const pathsIn = ({ archive }: Stage): string[] => [...archive.stored.objects.keys()].filter(isObject);

/** The last entry that the log objects reach from the first base, without a hole. */
async function archivedIndex(stage: Stage): Promise<number> {
  const [base, ...later] = await Promise.all(pathsIn(stage).map(objectAt));
  let index = base?.index ?? 0;
  for (const each of later) if (each && "first" in each && each.first <= index + 1) index = Math.max(index, each.index);
  return index;
}

async function startAndWrite(host: Host, { sleep }: Stage, ...flags: string[]): Promise<void> {
  host.start(...flags);
  await host.serves();
  await host.put("key", 3);
  await sleep(UPLOADED_MS);
}

test("a leader that is partitioned uploads no entry that it could not commit", () =>
  play([INITIAL_MEMBERS, ...ARCHIVE, "--election-timeout=5000"], async (hosts, stage) => {
    const [leader] = await startAll(hosts);
    await stage.sleep(UPLOADED_MS);
    await leader.put("key", 1);
    leader.links("cut");
    void tryPut(leader, "uncommitted");
    await stage.sleep(UPLOADED_MS);
    expect(await archivedIndex(stage)).toBe(leader.server.state.appliedIndex);
  }));

test("a new leader uploads the entries that the former one has left out", () =>
  play([INITIAL_MEMBERS, ...ARCHIVE], async (hosts, stage) => {
    const [former, other] = await startAll(hosts);
    await stage.sleep(UPLOADED_MS);
    await former.put("first", 3);
    former.kill();
    await stage.sleep(UPLOADED_MS);
    await other.put("second", 3);
    await stage.sleep(UPLOADED_MS);
    expect(await archivedIndex(stage)).toBe(other.server.state.appliedIndex);
  }));

test("an empty initial member waits while the store answers everything with nothing", () =>
  play([...joining(1), ...ARCHIVE, "--archive-restore"], async ([initialMember], stage) => {
    const { archive, random, counts, sleep } = stage;
    await startAndWrite(initialMember, stage);
    archive.stored.lie = new Lie(random, counts, "empty answer");
    restartEmpty(initialMember);
    // An empty answer also looks like the heartbeat of a running cluster, which delays the initial member for a limited time.
    await sleep(90_000);
    archive.stored.lie = undefined;
    await initialMember.serves();
    expect(initialMember.count("key")).toBe(3);
  }));

test("the last intact base stays while all later ones are damaged", () =>
  play([...joining(1), ...ARCHIVE, "--archive-retention=10s"], async ([host], stage) => {
    await startAndWrite(host, stage);
    const { objects } = stage.archive.stored;
    const bases = () => pathsIn(stage).filter((path) => path.includes("/base/"));
    const intact = bases().at(-1);
    const store = objects.set.bind(objects);
    objects.set = (path, bytes) => store(path, path.includes("/base/") ? bytes.subarray(0, 100) : bytes);
    for (let second = 0; second < 40; second++) {
      await host.put("key", 1);
      await stage.sleep(1_000);
    }
    expect(bases()).toContain(intact);
    expect(bases().at(-1)).not.toBe(intact);
  }));

test("a member without the recipient adds nothing to an encrypted archive", () =>
  play([...joining(1), ...ARCHIVE], async ([host], stage) => {
    await startAndWrite(host, stage, `--archive-recipient=${RECIPIENT}`);
    host.kill();
    await startAndWrite(host, stage);
    expect(new Set(pathsIn(stage).map((path) => path.endsWith(ENCRYPTED)))).toEqual(new Set([true]));
  }));

test("a login is archived without its token", () =>
  play([...joining(1), ...ARCHIVE], async ([host], stage) => {
    await startAndWrite(host, stage);
    const authenticate = { name: "root", password: "", simpleToken: "SecretOfTheLogin" };
    await expect(host.server.propose({ authenticate }, PATIENT)).rejects.toThrow("authentication is not enabled");
    await host.put("later", 1);
    await stage.sleep(UPLOADED_MS);
    const bytes = Buffer.concat([...stage.archive.stored.objects.values()]);
    expect([bytes.includes("later0"), bytes.includes(authenticate.simpleToken)]).toEqual([true, false]);
  }));

test("a restore to the time of a restart does not run on into writes under a clock that was set back", () =>
  play([...joining(1), ...ARCHIVE], async ([host], stage) => {
    await startAndWrite(host, stage);
    host.kill();
    const time = wallClockOf(stage.world, host.pod.clock);
    host.start();
    await host.serves();
    // The entries of a start have no exact time, and change no key.
    const { config } = must(host.pod.process, "a process");
    await until(stage, "the start is archived", () => host.server.measure().archive?.lagMs === 0);
    host.pod.clock.wallOffsetMs -= 3_600_000;
    await host.put("later", 1);
    await stage.sleep(UPLOADED_MS);
    const { stored } = stage.archive;
    const catalog = must((await readCatalogs(stored))[0], "a timeline");
    await expect(restored(stored, catalog, { kind: "time", time }, config)).rejects.toThrow("its clock was set back");
  }));
