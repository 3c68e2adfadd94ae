import { PutRequest, type PutResponse } from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ApiError } from "../../../src/api/errors.ts";
import type { Server } from "../../../src/server/member/server.ts";
import type { Process } from "./process.ts";
import type { Scene } from "./scene.ts";
import { SeenRevisions } from "./seen-revisions.ts";

const pastOf = (key: string, keys: readonly string[]): string => keys.slice(0, keys.indexOf(key)).join();

/** Writes keys, and checks that one timeline serves them and keeps them. */
export class Ledger {
  acknowledged = 0;
  /** The clients pause. */
  isIdle = false;
  /** The cluster id and the timeline id of the members that may serve. */
  timeline: string | undefined;
  /** The machine that served it first. */
  origin: Process["machine"] | undefined;
  /** Set while the log may have two branches. The writes that these machines acknowledge may be lost with their branch. */
  branch: readonly Process["machine"][] | undefined;
  readonly #scene: Scene;
  readonly #seen: SeenRevisions;
  /** The ids that recoveries have drawn since the timeline last changed. */
  readonly #forced = new Set<unknown>();
  /** The revision of each acknowledged write. Each has its own key. */
  readonly #revisions = new Map<string, number>();
  /** For each write that was acknowledged on one of two branches: all keys that were written before it there. */
  readonly #pasts = new Map<string, string>();
  /** The machines that the operator has given up. They may serve a timeline of their own, whose writes are lost with it. */
  readonly #givenUp = new Set<Process["machine"]>();
  /** The timeline that has acknowledged each write, for the writes that began after the last call of `giveUp`. */
  #apart: Map<string, string> | undefined;

  constructor(scene: Scene) {
    this.#scene = scene;
    this.#seen = new SeenRevisions(scene);
  }

  logged(message: string, fields: object): void {
    if (message.startsWith("forcing a new cluster")) this.#forced.add(Reflect.get(fields, "history-id"));
  }

  /** The process has become ready, or has acknowledged a write. */
  serves(process: Process): void {
    const { name, timeline, machine } = process;
    if (this.#givenUp.has(machine)) return;
    if (this.timeline === undefined || this.#forced.has(timeline.split("/")[1])) {
      this.timeline = timeline;
      this.origin = machine;
      this.#forced.clear();
      this.#seen.recovered(process);
    }
    this.#scene.checked.add("timelines compared");
    if (timeline !== this.timeline) this.#scene.fail("timelines", `${name} serves ${timeline} after ${this.timeline}`);
  }

  /** Returns whether the write was acknowledged. The member must then have all earlier ones. Stays pending if the process ends. */
  async write(process: Process): Promise<boolean> {
    const { checked, fail, label, witness, world } = this.#scene;
    const { server } = process;
    if (server === undefined) return false;
    this.#refuseMix(process.name, server);
    this.#refuseWritesOfOtherSite(process, server);
    const apart = this.#apart;
    const key = `${label}k${witness.writes.size}`;
    const from = world.now;
    witness.writes.set(key, { from });
    const earlier = [...this.#revisions.keys()];
    try {
      const put = PutRequest.create({ key, value: Buffer.alloc(100) });
      const { header } = (await server.propose({ put }, PATIENT)) as PutResponse;
      witness.writes.set(key, { from, to: world.now });
      apart?.set(key, process.timeline);
      if (this.#givenUp.has(process.machine)) return true;
      this.#seen.written(process, key, Number(header?.revision));
      if (this.branch !== undefined) this.#pasts.set(key, pastOf(key, this.#keysAt(server)));
      if (this.branch?.includes(process.machine)) return true;
      this.#revisions.set(key, Number(header?.revision));
    } catch (error) {
      if (error instanceof ApiError) return false;
      throw error;
    }
    this.acknowledged++;
    this.serves(process);
    checked.add("acknowledged writes found", earlier.length);
    const lost = earlier.filter((each) => this.#revisions.has(each) && !this.#has(server, each));
    if (lost.length > 0) fail("durability", `${process.name} lacks the acknowledged writes ${lost.join()}`);
    return true;
  }

  /** Whether the process has every write that must survive. */
  isCurrent(process: Process | undefined): boolean {
    const server = process?.server;
    return server !== undefined && [...this.#revisions.keys()].every((key) => this.#has(server, key));
  }

  /** A majority has lost its disks. Only the writes that one of these members has applied must survive. */
  keepOnly(survivors: readonly Server[]): void {
    for (const key of this.#revisions.keys()) {
      if (!survivors.some((server) => this.#has(server, key))) this.#revisions.delete(key);
    }
  }

  /** These machines must be down or partitioned from the others. */
  giveUp(machines: readonly Process["machine"][]): void {
    this.#apart = new Map();
    for (const machine of machines) this.#givenUp.add(machine);
  }

  /** From now on, these machines must not serve another timeline. */
  takeBack(machines: readonly Process["machine"][]): void {
    for (const machine of machines) this.#givenUp.delete(machine);
    if (this.#givenUp.size === 0) this.#apart = undefined;
  }

  /** The acknowledged writes that a member has applied. */
  acknowledgedAt(server: Server): string[] {
    return this.#keysAt(server).filter((key) => this.#scene.witness.writes.get(key)?.to !== undefined);
  }

  /** All disks are lost. One new timeline may serve, with the writes up to this revision. */
  keepArchived(revision: number): void {
    this.timeline = undefined;
    for (const [key, written] of this.#revisions) if (written > revision) this.#revisions.delete(key);
  }

  /** The writes of machines that were given up stay in their timeline, and that timeline gets no write of its successor. */
  #refuseWritesOfOtherSite({ name, timeline }: Process, { state: { mvcc } }: Server): void {
    for (const [key, written] of this.#apart ?? []) {
      if (written === timeline) continue;
      this.#scene.checked.add("sites compared");
      if (mvcc.get(key, mvcc.currentRevision))
        this.#scene.fail("timelines", `${name} of ${timeline} has ${key} of ${written}`);
    }
  }

  /** A member that has a write of a branch must have exactly the earlier writes of that branch. */
  #refuseMix(name: string, server: Server): void {
    if (this.branch === undefined) return;
    const keys = this.#keysAt(server);
    const last = keys.findLast((key) => this.#pasts.has(key));
    if (last === undefined) return;
    this.#scene.checked.add("branches compared");
    if (pastOf(last, keys) !== this.#pasts.get(last)) {
      this.#scene.fail("branches", `${name} has ${last} after other writes than the member that acknowledged it`);
    }
  }

  /** In the order of their revisions. */
  #keysAt({ state: { mvcc } }: Server): string[] {
    const stored: { key: string; revision: number }[] = [];
    for (const key of this.#scene.witness.writes.keys()) {
      const found = mvcc.get(key, mvcc.currentRevision);
      if (found) stored.push({ key, revision: found.createRevision });
    }
    return stored.sort((a, b) => a.revision - b.revision).map(({ key }) => key);
  }

  #has({ state: { mvcc } }: Server, key: string): boolean {
    return mvcc.get(key, mvcc.currentRevision)?.createRevision === this.#revisions.get(key);
  }
}
