/** The faults that aim at the state store. */

import type { Server } from "../../../src/server/member/server.ts";
import { isError } from "../../../storage/is-error.ts";
import type { Life } from "../member-life.ts";
import { currentProgram } from "../program.ts";
import { STORE_ACTIVITIES, type StoreActivity } from "../sim-store.ts";
import type { Scene } from "./scene.ts";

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

/** Errors of a defragmentation that a fault explains. If the member ends because of one, supervisor.ts judges that. */
const EXPECTED = /\(simulated\)|server stopped|too many requests|too full to defragment|is damaged|has damaged data/;

export class StoreTraps {
  /** The next member that begins one of these activities fails during it. */
  readonly #traps = new Map<StoreActivity, Scene>();

  /** The traps of rare activities stay until they are used. */
  set(scene: Scene): undefined {
    const { random } = scene;
    for (const activity of [random.pick(STORE_ACTIVITIES), "rewrite", "replacement", "load"] as const) {
      if (random.chance(0.5)) this.#traps.set(activity, scene);
    }
  }

  stop(): void {
    this.#traps.clear();
  }

  began(life: Life, activity: StoreActivity): void {
    const scene = this.#traps.get(activity);
    const { diskState, number } = life.machine;
    if (scene === undefined || diskState.storeTrap !== undefined) return;
    const { random, note, onChange } = scene;
    this.#traps.delete(activity);
    const left = random.between(1, OPERATIONS[activity]);
    const effect = random.pick(["powerLoss", "powerLoss", "kill", "EIO", "ENOSPC"] as const);
    note(`member ${number}: ${effect} at operation ${left} of a ${activity}`);
    const isCrash = effect === "powerLoss" || effect === "kill";
    diskState.storeTrap = { left, effect: isCrash ? () => life.end({ kind: effect }) : effect };
    onChange();
  }
}

/** A member only rewrites its segments by itself when it has dropped more than a run writes. */
export function defragmentSome({ cluster, world, history, random, note }: Scene): undefined {
  for (const { life, program, number } of cluster.machines) {
    // The released version would flush on its own.
    if (life?.isServing !== true || program !== currentProgram || !random.chance(0.5)) continue;
    const hasBackup = random.chance(0.25);
    note(`member ${number}${hasBackup ? " during a backup" : ""}`);
    world.schedule(life, 0, "defragment", () => {
      if (life.isStopping || life.member === undefined) return;
      defragment(life.member.server, hasBackup).catch((error: unknown) => {
        const text = isError(error) ? (error.stack ?? error.message) : String(error);
        if (!life.dead && !EXPECTED.test(text)) history.report("member", `${life.name} cannot defragment: ${text}`);
      });
    });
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
