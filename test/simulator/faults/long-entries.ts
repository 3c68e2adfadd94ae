/** Lets an entry take as long as one with millions of keys, and interrupts it. */
import type { Life } from "../member-life.ts";
import { cut } from "./links.ts";
import type { Scene } from "./scene.ts";

const INTERRUPTIONS = ["nothing", "kill", "powerLoss", "stop", "transfer", "snapshot"] as const;
/** The longest time that a member is partitioned so that it needs a snapshot. */
const ISOLATION_MS = 12_000;

interface Isolation {
  readonly scene: Scene;
  readonly life: Life;
  readonly end: () => void;
}

export class LongEntries {
  #trap: Scene | undefined;
  #isolation: Isolation | undefined;

  /** One of the next entries with several slices becomes a long one. */
  set(scene: Scene): undefined {
    this.#trap = scene;
  }

  /** Called after each slice that does not finish its entry. */
  sliced(life: Life): void {
    const scene = this.#trap;
    if (this.#isolation !== undefined) endIfFarBehind(this.#isolation, life);
    else if (scene !== undefined && !scene.isOver() && scene.random.chance(0.2)) this.#spring(scene, life);
  }

  #spring(scene: Scene, life: Life): void {
    const { plan, world, random, note, onChange } = scene;
    this.#trap = undefined;
    const kind = random.pick(INTERRUPTIONS);
    const milliseconds = kind === "snapshot" ? ISOLATION_MS : plan.electionMs * random.logReal(0.1, 6);
    note(`member ${life.machine.number}: up to ${milliseconds.toFixed(0)} ms, interrupted by ${kind}`);
    prolong(scene, life, milliseconds);
    world.schedule(undefined, kind === "snapshot" ? 0 : random.real(0, milliseconds), "fault", () => {
      if (life.dead || scene.isOver()) return;
      if (kind === "kill" || kind === "powerLoss") life.end({ kind });
      if (kind === "stop") life.stop();
      if (kind === "transfer") transfer(scene, life);
      if (kind === "snapshot") this.#isolate(scene, life);
      onChange();
    });
  }

  #isolate(scene: Scene, life: Life): void {
    let mend = cut(scene, [life.machine.number], "|", othersOf(scene, life));
    if (mend === undefined) return;
    const end = (): void => {
      if (mend === undefined) return;
      mend();
      mend = undefined;
      this.#isolation = undefined;
    };
    this.#isolation = { scene, life, end };
    scene.lasts(end, ISOLATION_MS);
  }
}

function othersOf({ cluster }: Scene, { machine }: Life): number[] {
  return cluster.machines.filter((other) => other !== machine).map(({ number }) => number);
}

function prolong({ lasts, onChange }: Scene, life: Life, milliseconds: number): void {
  const { clock } = life.machine;
  clock.isInLongEntry = true;
  lasts(() => {
    if (!life.dead) clock.isInLongEntry = false;
  }, milliseconds);
  onChange();
}

/** The isolated member returns while the leader is within an entry too. So the snapshot interrupts both. */
function endIfFarBehind({ scene, life, end }: Isolation, sender: Life): void {
  const { cluster, plan, random, note } = scene;
  const isFarBehind = (sender.booted?.wal.firstIndex ?? 0) > life.machine.durable.lastIndex + 1;
  if (!isFarBehind || cluster.leader() !== sender.machine || !random.chance(0.2)) return;
  note(`member ${sender.machine.number}, which must send a snapshot`);
  end();
  prolong(scene, sender, plan.electionMs * random.real(0.5, 3));
}

/** The member loses the leadership, or gets it. */
function transfer(scene: Scene, life: Life): void {
  const { cluster, network, random } = scene;
  const [own, leader] = [life.machine.number, cluster.leader()?.number];
  const others = othersOf(scene, life).filter((number) => cluster.machines[number - 1]?.life !== undefined);
  if (leader !== undefined && others.length > 0)
    network.askForTransfer(leader === own ? random.pick(others) : own, leader);
}
