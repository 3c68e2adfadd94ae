import { TIMELINE_ADVICE } from "../datadir/timeline/timeline-text.ts";
import { SnapshotRefusedError } from "../peer/transport.ts";
import { Scope } from "../replication/scope.ts";
import { DISK_FULL } from "../replication/snapshots/snapshot-receiver.ts";
import type { LoopDeps } from "./host.ts";

/** The reason for waiting is logged when it changes, and again after this time. */
const REPEAT_MS = 10_000;
/** Each failure doubles the pause, up to this many election timeouts. */
const LONGEST_PAUSE = { transfer: 8, room: 600 };
/** A pause for room ends early if the disk has gained this much. */
const MORE_ROOM_BYTES = 16 << 20;

const ADVICE = {
  witness:
    "a member of --initial-cluster must answer, and know this one. If one lists its members and this one does not match, check --name, " +
    "--initial-cluster, --initial-advertise-peer-urls and --data-dir. The data of this member is unchanged. `quorate doctor` has the next step",
  majority:
    "a majority of the voters must work without this member, unless other members have copies of all that is damaged. Start them, " +
    "with --heal if they are damaged too. If you have repaired the data of this member, start it without --heal. " +
    "If no majority is left, `quorate doctor` has the next step",
  timeline: TIMELINE_ADVICE,
  copies: "start the other members, with --heal if they are damaged too. They need no leader",
  transfer: "see the log of the sending member, and check the disk of this one",
  room: "the disk of this member is full: free room for a second state store and one file of the log",
};

/** The pauses of a member that cannot heal or join yet, and their log lines. All of them throw if the member stops. */
export class Waiting {
  readonly #deps: LoopDeps;
  readonly #scope: Scope;
  #logged = { reason: "", at: 0 };
  #failures = 0;
  #joinsSince: number | undefined;

  constructor(deps: LoopDeps) {
    this.#deps = deps;
    this.#scope = new Scope(deps.env);
  }

  /** `attemptMs` is the time of the attempt that has failed. Attempts that read much are repeated less often. */
  forPeers(reason: string, need: "witness" | "majority" | "copies" | "timeline", attemptMs = 0): Promise<void> {
    const { electionMs } = this.#deps.config;
    this.#log(reason, ADVICE[need]);
    return this.sleep(Math.min(Math.max(electionMs / 2, attemptMs), 2 * electionMs));
  }

  /** Members that start together wait for each other for a moment, which is not worth a warning. */
  toJoin(reason: string): Promise<void> {
    this.#joinsSince ??= this.#deps.env.now();
    const waitedMs = this.#deps.env.now() - this.#joinsSince;
    const { electionMs } = this.#deps.config;
    if (waitedMs >= 2 * electionMs && this.#isNews(reason)) this.#deps.log.warn({ reason }, "cannot join yet");
    return this.sleep(waitedMs < 10 * electionMs ? electionMs / 5 : electionMs);
  }

  /** Each transfer costs a healthy member a read of its whole store. */
  afterTransfer(error: Error): Promise<void> {
    if (error instanceof SnapshotRefusedError && error.status === DISK_FULL) return this.forRoom(error.message);
    this.#log(error.message, ADVICE.transfer);
    return this.sleep(Math.min(2 ** this.#failures++ / 2, LONGEST_PAUSE.transfer) * this.#deps.config.electionMs);
  }

  async forRoom(reason: string): Promise<void> {
    const before = await this.#freeBytes();
    for (let left = Math.min(2 ** ++this.#failures, LONGEST_PAUSE.room); left > 0; left--) {
      this.#log(reason, ADVICE.room);
      await this.sleep(this.#deps.config.electionMs);
      if ((await this.#freeBytes()) >= before + MORE_ROOM_BYTES) return;
    }
  }

  /** On the disks of store and log. If a file system does not say, each pause takes its whole time. */
  async #freeBytes(): Promise<number> {
    const free = async (directory: string) => (await this.#deps.freeBytes?.(directory).catch(() => 0)) ?? 0;
    return (await free(this.#deps.config.dataDir)) + (await free(this.#deps.config.walDir));
  }

  #log(reason: string, advice: string): void {
    const { log, state, setState } = this.#deps;
    setState(state.name, reason);
    if (this.#isNews(reason))
      log.warn({ reason, advice }, state.name === "joining" ? "cannot join yet" : "cannot heal yet");
  }

  #isNews(reason: string): boolean {
    const at = this.#deps.env.now();
    if (reason === this.#logged.reason && at - this.#logged.at < REPEAT_MS) return false;
    this.#logged = { reason, at };
    return true;
  }

  /** Ends the current pause. */
  readonly wake = (): void => this.#scope.wake();

  async sleep(milliseconds: number): Promise<void> {
    const signal = this.#deps.stopSignal;
    signal.throwIfAborted();
    signal.addEventListener("abort", this.wake);
    await this.#scope.sleep(milliseconds);
    signal.removeEventListener("abort", this.wake);
    signal.throwIfAborted();
  }
}
