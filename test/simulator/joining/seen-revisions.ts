import { must } from "../../../raft/assert.ts";
import type { Process } from "./process.ts";
import type { Scene } from "./scene.ts";

/**
 * Checks that no recovery lets the clients of a cluster see a revision twice with different contents. Each recovery begins a new
 * timeline. Within one timeline, only an operator who rolls a disk back can make revisions repeat, which ledger.ts judges.
 */
export class SeenRevisions {
  readonly #scene: Pick<Scene, "checked" | "fail">;
  readonly #writes = new Map<number, { readonly key: string; readonly timeline: string }>();
  #highest = 0;

  constructor(scene: Pick<Scene, "checked" | "fail">) {
    this.#scene = scene;
  }

  /** The process has acknowledged a write. */
  written({ name, timeline }: Process, key: string, revision: number): void {
    const earlier = this.#writes.get(revision);
    if (earlier !== undefined && earlier.timeline !== timeline) {
      this.#scene.fail("revisions", `${name} gives ${key} the revision ${revision}, which ${earlier.key} has had`);
    }
    this.#writes.set(revision, { key, timeline });
    this.#highest = Math.max(this.#highest, revision);
  }

  /** The process serves a new timeline. A watch that resumes after any known revision must fail, and fencing tokens must grow. */
  recovered({ name, server }: Process): void {
    if (this.#writes.size === 0) return;
    const { currentRevision, compactRevision } = must(server, "a process that serves").state.mvcc;
    this.#scene.checked.add("revisions compared after a recovery");
    if (compactRevision > this.#highest + 1) return;
    this.#scene.fail(
      "revisions",
      `${name} continues at revision ${currentRevision}, compacted at ${compactRevision}, after clients have seen ${this.#highest}`,
    );
  }
}
