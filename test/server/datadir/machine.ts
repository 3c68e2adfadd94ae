/** A machine with a simulated disk, on which Quorate is started. */
import { posix } from "node:path";
import { type Config, parseConfig } from "../../../src/server/config/config.ts";
import type { MemberData } from "../../../src/server/datadir/start/member-data.ts";
import { PeerCallError } from "../../../src/server/peer/transport.ts";
import type { DiskUsage } from "../../../storage/disk/disk-usage.ts";
import { writeNewFile } from "../../../storage/disk/files.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import { chooser } from "../../storage/wal-fixtures.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";
import { type StartDeps, startData } from "./start-data.ts";

/** Later flags replace earlier ones. */
export function configWith(...flags: string[]): Config {
  const parsed = parseConfig(["--data-dir=/a", "--name=a", "--wal-segment-bytes=8192", ...flags], {}, () => "");
  if (parsed.kind !== "run") throw new Error(`parsed as ${parsed.kind}`);
  return parsed.config;
}

/** Creates a durable file and its directories. */
export async function writeFile(disk: MemoryDisk, path: string, content: Buffer | string): Promise<void> {
  await disk.makeDirectory(posix.dirname(path));
  await writeNewFile(disk, path, [Buffer.from(content)]);
  await disk.syncDirectory(posix.dirname(path));
}

export const IDLE: DiskUsage = { lockedAmong: async () => undefined, freeBytes: async () => Number.MAX_SAFE_INTEGER };

export class Machine {
  readonly disk: MemoryDisk;
  usage = IDLE;
  askPeer: StartDeps["askPeer"] = () => Promise.reject(new PeerCallError("nobody there", false));

  constructor(disk = new MemoryDisk()) {
    this.disk = disk;
  }

  /** The machine after a power failure. `choose` is passed to MemoryDisk.crash. */
  crash(choose: (n: number) => number = () => 0): Machine {
    return new Machine(this.disk.crash(choose));
  }

  /** A state store counts as damaged if it contains a file named DAMAGED. */
  get deps(): StartDeps {
    const { disk, askPeer, usage } = this;
    const openBackend: StartDeps["openBackend"] = async (directory) => {
      if (disk.paths().includes(`${directory}/DAMAGED`)) throw new Error("the state store is damaged");
      return await openMemoryStore({ disk, directory });
    };
    const adoption = { usage, now: () => 0, checkAddresses: async () => undefined };
    return { env: new FakeEnv(), disk, log: silent, openBackend, askPeer, resolveHost: async (host) => host, adoption };
  }

  start(...flags: string[]): Promise<MemberData> {
    return startData(configWith(...flags), this.deps);
  }

  /** Runs `work` on copies of this machine, with a power failure at each operation. Yields `variants` outcomes of each. */
  async *powerFailures(
    variants: number,
    work: (machine: Machine) => Promise<unknown>,
  ): AsyncGenerator<{ survivor: Machine; isDone: boolean }> {
    for (let at = 1, isDone = false; !isDone; at++) {
      const machine = this.crash();
      machine.disk.before = ({ count }) => {
        if (count > at) throw new Error("power failure");
      };
      isDone = await work(machine).then(
        () => true,
        () => false,
      );
      for (let seed = 1; seed <= variants; seed++)
        yield { survivor: machine.crash(chooser(1_000 * at + seed)), isDone };
    }
  }
}
