/** Every way to install a store beside or instead of a log of Quorate, with a fault at each disk operation. */
import { createHash } from "node:crypto";
import { posix } from "node:path";
import { expect } from "vitest";
import { createProgress } from "../../../src/platform/logging/progress.ts";
import type { Config } from "../../../src/server/config/config.ts";
import { setRemovedAside } from "../../../src/server/datadir/files/damaged-data.ts";
import { nameState, removeStaged, restartAfter } from "../../../src/server/datadir/files/install.ts";
import { release } from "../../../src/server/datadir/start/member-data.ts";
import { Repair } from "../../../src/server/recovery/heal/repair.ts";
import { makeMember } from "../../../src/server/recovery/restore/new-member.ts";
import { closing } from "../../../storage/disk/files.ts";
import { CONSISTENT_INDEX, encodeUint64, TERM } from "../../../storage/schema.ts";
import { createWal } from "../../../storage/wal/wal-log.ts";
import { batch, chooser, entries, METADATA, SMALL, state } from "../../storage/wal-fixtures.ts";
import { Machine, writeFile } from "./machine.ts";
import { startData } from "./start-data.ts";

/** The parts of a version that change a data directory. */
export const CURRENT = { bootstrap: startData, makeMember, Repair, setRemovedAside };
export type Version = typeof CURRENT;

interface Installation {
  readonly name: string;
  readonly run: (machine: Machine, config: Config, version: Version) => Promise<unknown>;
  /** What a start finds after a fault, in the words of `startOn`. The last is the result without a fault. */
  readonly outcomes: readonly string[];
  readonly former: "kept" | "dropped" | "none";
}

const { signal } = new AbortController();
const FORMER = "store 10, log 20";
const REFUSALS = /was interrupted|the log cannot replace it|interrupted restore/;

async function writeStore({ deps }: Machine, path: string, index: number): Promise<void> {
  await closing(await deps.openBackend(path), async (backend) => {
    backend.put("meta", CONSISTENT_INDEX, encodeUint64(index));
    backend.put("meta", TERM, encodeUint64(3));
    await backend.flush();
  });
}

async function receive(machine: Machine, directory: string, index: number): Promise<void> {
  await removeStaged(machine.disk, directory);
  await writeStore(machine, `${directory}/state.new`, index);
  await nameState(machine.disk, directory, { index, term: 3 });
}

export async function formerMember(config: Config): Promise<Machine> {
  const machine = new Machine();
  const log = batch([...entries(1, 2, 1, 0), ...entries(3, 18, 3, 0)], state(3, 12));
  await (await createWal(machine.disk, config.walDir, METADATA, log, SMALL)).close();
  await writeStore(machine, "/a/member/state", 10);
  await writeFile(machine.disk, "/a/member/state/former", "");
  return machine;
}

export function repairTo(index: number, keepsLog: boolean): Installation["run"] {
  return async (machine, config, version) => {
    const repair = await version.Repair.open(config, { disk: machine.disk, signal, openStore: async () => undefined });
    repair.ids ??= METADATA;
    if (!keepsLog) repair.distrustLog();
    await receive(machine, repair.receivingDir, index);
    return await repair.install({ index, term: 3 });
  };
}

export const INSTALLATIONS: readonly Installation[] = [
  {
    name: "a snapshot",
    run: async (machine, config, version) => {
      const data = await version.bootstrap(config, machine.deps);
      if (data.restored.applied < 30) {
        await receive(machine, "/a/member", 30);
        await data.wal.append(restartAfter({ index: 30, term: 3 }, data.restored.hardState));
      }
      await release(data);
      await release(await version.bootstrap(config, machine.deps));
    },
    outcomes: [FORMER, "store 30, log 30"],
    former: "dropped",
  },
  {
    name: "a store within the log",
    run: repairTo(15, true),
    outcomes: [FORMER, "the log cannot replace it", "store 15, log 20"],
    former: "kept",
  },
  {
    name: "a store beyond the log",
    run: repairTo(30, true),
    outcomes: [FORMER, "store 0, log 20", "store 30, log 30"],
    former: "kept",
  },
  {
    name: "a store with a new log",
    run: repairTo(30, false),
    outcomes: [FORMER, "was interrupted", "store 30, log 30"],
    former: "kept",
  },
  {
    name: "the data for a removed member",
    run: async (machine, config, version) => {
      await version.setRemovedAside(machine.disk, config);
      await repairTo(30, true)(machine, config, version);
    },
    outcomes: [FORMER, "was interrupted", "store 30, log 30"],
    former: "kept",
  },
  {
    name: "a restore",
    run: ({ deps }, config, version) => {
      const progress = createProgress(() => undefined, Date.now);
      return version.makeMember(
        config,
        { ...deps, signal, progress, mayHaveOtherFiles: true },
        0,
        async () => undefined,
      );
    },
    outcomes: ["store 0, log 1", "interrupted restore", "store 1, log 1"],
    former: "none",
  },
];

/** Returns where store and log end, or why the member does not start. */
export async function startOn(machine: Machine, config: Config, version = CURRENT): Promise<string> {
  try {
    const data = await version.bootstrap(config, machine.deps);
    await release(data);
    return `store ${data.restored.applied}, log ${data.wal.lastIndex}`;
  } catch (error) {
    return REFUSALS.exec(String(error))?.[0] ?? String(error);
  }
}

const copyOf = (machine: Machine): Machine => machine.crash((unsynced) => unsynced);

/** Returns the distinct disks that `work` leaves after a crash at any operation, or when the disk is full from there on. */
export async function faultsOf(origin: Machine, work: (machine: Machine) => Promise<unknown>): Promise<Machine[]> {
  const found = new Map<string, Machine>();
  const add = (left: Machine) =>
    found.set(
      left.disk
        .paths()
        .map((path) => path + left.disk.peek(path).toString("latin1"))
        .join(),
      left,
    );
  const machine = copyOf(origin);
  const growing: number[] = [];
  const grows = (kind: string): boolean => ["create", "allocate", "write", "makeDirectory"].includes(kind);
  machine.disk.before = ({ kind, count }) => {
    for (const left of [machine.crash(), machine.crash(chooser(count)), copyOf(machine)]) add(left);
    if (grows(kind)) growing.push(count);
  };
  await work(machine);
  add(machine.crash());
  for (const at of growing) {
    const full = copyOf(origin);
    full.disk.before = ({ kind, count }) => {
      if (count >= at && grows(kind)) throw Object.assign(new Error("ENOSPC"), { code: "ENOSPC" });
    };
    await work(full).catch((error: unknown) => expect(String(error)).toContain("ENOSPC"));
    add(copyOf(full));
  }
  return [...found.values()];
}

/** A hash of all files and directories, also of empty ones. */
async function fingerprintOf({ disk }: Machine): Promise<string> {
  const [hash, files] = [createHash("sha1"), disk.paths()];
  const paths = ["/"];
  for (const path of paths) {
    hash.update(`${path}\n`);
    if (files.includes(path)) hash.update("file").update(disk.peek(path));
    else for (const name of await disk.list(path)) paths.push(posix.join(path, name));
  }
  return hash.digest("hex");
}

export async function machineBefore({ former }: Installation, config: Config): Promise<Machine> {
  return former === "none" ? new Machine() : await formerMember(config);
}

/** Each version but the last meets faults while it continues on what the version before it has left. The first begins on `origins`. */
export async function checkFaults(
  installation: Installation,
  config: Config,
  versions: readonly Version[],
  origins?: readonly Machine[],
): Promise<void> {
  const { run, outcomes, former } = installation;
  const seen = new Set<string>();
  const checked = new Set<string>();
  const check = async (machine: Machine, [version = CURRENT, ...later]: readonly Version[]): Promise<void> => {
    // Many pairs of faults leave the same disk.
    const situation = `${later.length} ${await fingerprintOf(machine)}`;
    if (checked.has(situation)) return;
    checked.add(situation);
    const outcome = await startOn(copyOf(machine), config, version);
    seen.add(outcome);
    const recover = (on: Machine) =>
      outcome === outcomes.at(-1) ? startOn(on, config, version) : run(on, config, version);
    if (later.length > 0) for (const left of await faultsOf(machine, recover)) await check(left, later);
    await recover(machine);
    const durable = machine.crash();
    expect(await startOn(durable, config, version)).toBe(outcomes.at(-1));
    const paths = durable.disk.paths();
    expect(paths.filter((path) => /^\/a\/member\/state[.-]/.test(path))).toEqual([]);
    expect(paths.some((path) => path.endsWith("/former"))).toBe(former === "kept");
  };
  for (const origin of origins ?? [await machineBefore(installation, config)]) await check(origin, versions);
  expect(seen).toEqual(new Set(outcomes));
}
