/** What this process answers when a survey asks for its data (src/server/recovery/survey.ts). */

import type { Disk } from "../../../storage/disk/disk.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import type { StateName } from "../../platform/member-state.ts";
import { parseAddress } from "../../platform/network/address.ts";
import type { Config } from "../config/config.ts";
import type { ArchivedEnd } from "../datadir/start/member-data.ts";
import { describeProcess } from "../recovery/describe.ts";
import type { Source } from "../recovery/source.ts";
import { sourceOnDisk } from "../recovery/survey.ts";

const WAITING_STATES: readonly StateName[] = ["waiting", "healing", "joining", "removed"];
/** A caller asks again within this time, as long as it runs. */
const CALLER_MS = 10_000;
/** Callers choose their URLs. */
const MAX_CALLERS = 32;
const MAX_CALLER_BYTES = 2_048;

interface Deps {
  readonly config: Config;
  readonly disk: Disk;
  readonly log: Logger;
  readonly env: Env;
  readonly stopSignal: AbortSignal;
  readonly hasTlsFailure?: () => boolean;
}

/** What the loop has at this moment. */
interface Progress {
  readonly deps: Deps;
  /** Undefined unless an incarnation runs. */
  readonly member: { describe(callers: readonly string[]): Source } | undefined;
  /** Set while the loop has opened intact data. */
  readonly opened?: Source | undefined;
  readonly awaitsRestore: boolean | undefined;
  readonly successorCheck?:
    | { endBeyond(timelineId: string | undefined, lastIndex: number): ArchivedEnd | undefined }
    | undefined;
  readonly archivedRival?: Source["archivedRival"];
}

/** Answers the surveys of peers and of the doctor, in every state of the process. */
export class OwnSource {
  isHealCommand = false;
  /** What the process had when it began to join another timeline. `follows` names that timeline. */
  following: Partial<Source> | undefined;
  lacksMachines: number | undefined;
  readonly #progress: () => Progress;
  /** The time of the last question from each peer URL. */
  readonly #calledAt = new Map<string, number>();
  /** Set while the member waits for its peers or for an operator. */
  #waitingData: WaitingData | undefined;
  #repairsUntil = Number.NEGATIVE_INFINITY;

  constructor(progress: () => Progress) {
    this.#progress = progress;
  }

  readonly describe = (): Source => {
    const { deps, member, opened, awaitsRestore, archivedRival, successorCheck } = this.#progress();
    const { isHealCommand, lacksMachines } = this;
    const idle = (): Source => {
      const isTelling = this.#waitingData !== undefined && deps.env.now() >= this.#repairsUntil;
      const waiting = isTelling ? (opened ?? this.#waitingData?.source) : undefined;
      const busy = { ...describeProcess(deps.config), ...opened, kind: "busy" } as const;
      const told = waiting ? { ...waiting, awaitsRestore, archivedRival } : busy;
      return { ...told, ...this.following, isHealCommand, hasTlsFailure: deps.hasTlsFailure?.() };
    };
    const source = { ...(member?.describe(this.callers) ?? idle()), lacksMachines };
    const end = source.extent && successorCheck?.endBeyond(source.timeline?.id, source.extent.index);
    if (end === undefined || source.hasLeader) return source;
    return { ...source, isBehindArchive: true, archivedRival: { timeline: end.timelineId, revision: end.revision } };
  };

  /** The peer URLs of the processes that have asked lately. One of them may be a rival that this member does not name. */
  get callers(): string[] {
    const now = this.#progress().deps.env.now();
    for (const [url, at] of this.#calledAt) if (now > at + CALLER_MS) this.#calledAt.delete(url);
    return [...this.#calledAt.keys()];
  }

  /** The question has the peer URLs of its sender, if that is a member. */
  answer(question: Buffer): Source {
    const text = question.length > MAX_CALLER_BYTES ? "" : question.toString();
    for (const url of text.split(",").filter((each) => parseAddress(each)?.kind === "tcp")) {
      const hasRoom = this.#calledAt.has(url) || this.callers.length < MAX_CALLERS;
      if (hasRoom) this.#calledAt.set(url, this.#progress().deps.env.now());
    }
    return this.describe();
  }

  /** The member may still repair its data without its peers, so it answers that it is busy until this time. */
  expectRepairUntil(time: number): void {
    this.#repairsUntil = time;
  }

  /** Called each time that the loop sets its state. `reason` says why the member waits. */
  onState(former: StateName, name: StateName, reason: string | undefined): void {
    // A member that stays in its state without a reason has begun to receive data.
    if (!WAITING_STATES.includes(name) || (name === former && reason === undefined)) this.#waitingData = undefined;
    else if (reason !== undefined) this.#waitingData ??= new WaitingData(this.#progress().deps);
  }
}

/** The data of a member that waits. Only the first question makes it read the disk, so questions cannot keep the disk busy. */
class WaitingData {
  readonly #deps: Deps;
  #source: Source | undefined;
  #isReading = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Undefined until the disk has been read. */
  get source(): Source | undefined {
    if (!this.#isReading) void this.#read();
    return this.#source;
  }

  async #read(): Promise<void> {
    const { config, disk, log, stopSignal } = this.#deps;
    this.#isReading = true;
    try {
      this.#source = await sourceOnDisk(config, disk, stopSignal);
    } catch (error) {
      if (!stopSignal.aborted) log.warn({ error: String(error) }, "could not find out what the data directory has");
      this.#source = { kind: "unknown", ...describeProcess(config) };
    }
  }
}
