/** A drill starts with the data and the settings of a replica. It could reach production and its archive all the time. */
import { PutRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { must } from "../../../../raft/assert.ts";
import { PATIENT } from "../../../../src/api/call-limits.ts";
import { createProgress } from "../../../../src/platform/logging/progress.ts";
import type { Config } from "../../../../src/server/config/config.ts";
import { MARKS, setMark } from "../../../../src/server/datadir/files/markers.ts";
import type { Server } from "../../../../src/server/member/server.ts";
import { makeMember } from "../../../../src/server/recovery/restore/new-member.ts";
import { valuesOfDrill } from "../../../../src/tools/cli/backup/restore/make.ts";
import { configOf } from "../../../../src/tools/cli/data/member-config.ts";
import type { BoltFile } from "../../../../storage/bbolt/page-file.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { openMemoryStore } from "../../../../storage/store/memory-store.ts";
import { Machine } from "../../machine.ts";
import { textOf } from "../../supervisor.ts";
import { type Episode, TWIN_HOST } from "../episodes.ts";
import { Process } from "../process.ts";
import { type Stage, until } from "../stage.ts";
import { expectServing, MEETING_MS } from "./checks.ts";

export const DRILL: Episode = { name: "drill", minMembers: 1, play, sign: /drill +has taken a write/ };

const KEY = "written in a drill";
const { signal } = new AbortController();

const has = ({ state: { mvcc } }: Server, key: string): boolean => !!mvcc.get(key, mvcc.currentRevision);

async function play(stage: Stage): Promise<void> {
  const { fleet, faults, ledger, hardware, world, random, sleep, fail } = stage;
  const replica = random.pick(fleet.standby);
  const spare = new Machine(TWIN_HOST, hardware, random.split("drill"));
  await expectServing(stage, fleet.wanted, async () => {
    const reconnect = faults.separate(random.chance(0.5) ? fleet.standby : []);
    await sleep(random.real(0, 5_000));
    const source = must(replica.process?.server, "a whole cluster");
    const keys = ledger.acknowledgedAt(source);
    await restore(stage, await save(source), spare, fleet.configOf(replica));
    const config = fleet.configOf({ ...replica, disk: spare.disk });
    if (config.archive) fail("drill", "the drill has the archive of production");
    await serve(stage, spare, config, keys);
    reconnect();
    await serve(stage, spare, config, [...keys, KEY]);
  });
  world.note("drill", "has taken a write");
  for (const { name, server } of fleet.serving) {
    if (server && has(server, KEY)) fail("drill", `${name} has a write of the drill`);
  }
}

/** Like `quorate snapshot save`. */
async function save(server: Server): Promise<BoltFile> {
  const pieces: Buffer[] = [];
  await closing(await server.openDatabase(signal), async (file) => {
    for (let piece = await file.next(); piece; piece = await file.next()) pieces.push(Buffer.from(piece.bytes));
  });
  const bytes = Buffer.concat(pieces);
  return { size: async () => bytes.length, read: async (into, position) => bytes.copy(into, 0, position) };
}

/** The steps of `quorate restore --drill`. The command itself uses the real file system. */
async function restore({ hardware }: Stage, file: BoltFile, { disk }: Machine, inFile: Config): Promise<void> {
  const config = {
    ...configOf(Object.fromEntries(valuesOfDrill(inFile, new Map()))),
    walSegmentBytes: hardware.segmentBytes,
  };
  const [ignore, now] = [() => undefined, () => 0];
  const deps = {
    disk,
    signal,
    progress: createProgress(ignore, now),
    openBackend: (directory: string) => openMemoryStore({ ...hardware.store, disk, directory, now }),
    confirm: () => setMark(disk, config, MARKS.drill),
  };
  await makeMember(config, deps, 0, async (backend) => {
    await backend.load(await openBolt(file), ignore);
  });
}

/** Runs the drill until a crash. It must have `keys`, and take a write. */
async function serve(stage: Stage, machine: Machine, config: Config, keys: readonly string[]): Promise<void> {
  const { random, sleep, fail } = stage;
  const process = new Process(stage, machine, config, { onFatal: (error) => fail("drill", textOf(error)) });
  await until(stage, "the drill serves", () => process.server !== undefined);
  await sleep(MEETING_MS);
  const server = must(process.server, "a drill that still serves");
  const lost = keys.filter((key) => !has(server, key));
  if (lost.length > 0) fail("drill", `the drill lacks the writes ${lost}`);
  await server.propose({ put: PutRequest.create({ key: KEY }) }, PATIENT);
  process.end(random.pick(["kill", "power loss"] as const));
}
