import type { Machine } from "../machine.ts";

/** A file system of a limited size. The data directories of several machines and the files of a neighbour may share it. */
export class Volume {
  readonly machines: readonly Machine[];
  readonly sizeBytes: number;
  #neighbourBytes = 0;

  constructor(machines: readonly Machine[], sizeBytes: number) {
    this.machines = machines;
    this.sizeBytes = sizeBytes;
    for (const machine of machines) machine.volume = this;
  }

  get freeBytes(): number {
    const usedBytes = this.machines.reduce((sum, { disk }) => sum + disk.usedBytes, this.#neighbourBytes);
    return Math.max(0, this.sizeBytes - usedBytes);
  }

  /** Another program takes all but this much. A neighbour that leaves nothing also takes what the members free. */
  fill(leftBytes: number): void {
    this.#neighbourBytes = leftBytes === 0 ? this.sizeBytes : Math.max(0, this.freeBytes - leftBytes);
    this.enforce();
  }

  /** The other program deletes its files. */
  release(): void {
    this.#neighbourBytes = 0;
    this.enforce();
  }

  /** Until the next call, operations that need space fail if there is none now. */
  enforce(): void {
    const isFull = this.freeBytes === 0;
    for (const { diskState } of this.machines) Object.assign(diskState, { full: isFull, fullForStore: isFull });
  }
}
