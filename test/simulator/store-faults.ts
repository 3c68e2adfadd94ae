/** The faults that aim at the state store. faults.ts starts them. */
import type { Server } from "../../src/member/server.ts";
import { isError } from "../../storage/is-error.ts";
import { flipStoreBit } from "./damage.ts";
import type { History } from "./history.ts";
import type { Machine } from "./machine.ts";
import type { Life } from "./member-life.ts";
import type { Random } from "./random.ts";
import { STORE_ACTIVITIES, type StoreActivity } from "./sim-store.ts";
import type { FaultClass } from "./swarm.ts";
import type { World } from "./world.ts";

export interface StoreFaultDeps {
  readonly world: World;
  readonly history: History;
  readonly note: (kind: FaultClass, detail: string) => void;
  readonly onChange: () => void;
}

/** About the largest number of disk operations of an activity. */
const OPERATIONS: Readonly<Record<StoreActivity, number>> = {
  start: 30,
  flush: 12,
  compaction: 12,
  rewrite: 60,
  replacement: 4,
  snapshot: 3,
  load: 60,
};

/** Errors of a defragmentation that a fault explains. If the member ends because of one, run.ts judges that. */
const EXPECTED = /\(simulated\)|server stopped|too many requests|too full to defragment|is damaged/;

export class StoreFaults {
  readonly #deps: StoreFaultDeps;
  /** The next member that begins one of these activities fails during it. */
  readonly #traps = new Map<StoreActivity, Random>();

  constructor(deps: StoreFaultDeps) {
    this.#deps = deps;
  }

  /** The traps of rare activities stay until they are used. */
  setTraps(random: Random): void {
    for (const activity of [random.pick(STORE_ACTIVITIES), "rewrite", "replacement", "load"] as const) {
      if (random.chance(0.5)) this.#traps.set(activity, random);
    }
  }

  stop(): void {
    this.#traps.clear();
  }

  began(life: Life, activity: StoreActivity): void {
    const random = this.#traps.get(activity);
    const { diskState, number } = life.machine;
    if (random === undefined || diskState.storeTrap !== undefined) return;
    this.#traps.delete(activity);
    const left = random.between(1, OPERATIONS[activity]);
    const effect = random.pick(["powerLoss", "powerLoss", "kill", "EIO", "ENOSPC"] as const);
    this.#deps.note("storeTrap", `member ${number}: ${effect} at operation ${left} of a ${activity}`);
    const isCrash = effect === "powerLoss" || effect === "kill";
    diskState.storeTrap = { left, effect: isCrash ? () => life.end({ kind: effect }) : effect };
    this.#deps.onChange();
  }

  /** A member only rewrites its segments by itself when it has dropped more than a run writes. */
  defragment(life: Life, random: Random): void {
    const { world, history, note } = this.#deps;
    const hasBackup = random.chance(0.25);
    note("defragment", `member ${life.machine.number}${hasBackup ? " during a backup" : ""}`);
    world.schedule(life, 0, "defragment", () => {
      if (life.isStopping || life.member === undefined) return;
      defragment(life.member.server, hasBackup).catch((error: unknown) => {
        const text = isError(error) ? (error.stack ?? error.message) : String(error);
        if (!life.dead && !EXPECTED.test(text)) history.report("member", `${life.name} cannot defragment: ${text}`);
      });
    });
  }

  /** Flips a bit in a file of the store. Returns whether there is such a file. */
  damage(kind: FaultClass, machine: Machine, random: Random): boolean {
    const place = flipStoreBit(machine, random);
    if (place === undefined) return false;
    machine.damage = "state";
    this.#deps.history.probe({ member: machine.number, life: machine.lives, kind: "damaged", what: "state" });
    this.#deps.note(kind, `member ${machine.number} ${place}`);
    return true;
  }
}

/** The backup is opened before and read afterwards, so it needs segments that were replaced. */
async function defragment(server: Server, hasBackup: boolean): Promise<void> {
  const { signal } = new AbortController();
  const backup = hasBackup ? await server.openDatabase(signal) : undefined;
  try {
    await server.defragment({ aborted: false, signal, deadline: undefined });
    while ((await backup?.next()) !== undefined);
  } finally {
    await backup?.close();
  }
}
