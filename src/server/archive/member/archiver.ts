import type { Entry, SoftState } from "../../../../raft/types.ts";
import type { KeyEvent } from "../../../../storage/mvcc/mvcc.ts";
import { errors } from "../../../api/errors.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Applied } from "../../state/machine.ts";
import { EffectHasher } from "../marks.ts";
import { timelineIdOf } from "../objects.ts";
import type { ArchiveStatus } from "../status.ts";
import { CommitTimes } from "./commit-times.ts";
import type { ArchiverDeps } from "./context.ts";
import { Driver } from "./driver.ts";
import type { Report } from "./report.ts";
import { isFailing, isShippingStuck, type Position } from "./state.ts";
import { attempt } from "./steps/attempt.ts";
import { createTools, type Tools } from "./steps/tools.ts";
import { shipLog } from "./steps/upload.ts";

/** An archive that does not answer delays a start by this long. */
const FIRST_CHECK_MS = 3_000;
/** After this long, that silence is reported as a problem. */
const SILENCE_MS = 6_000;
/** The last upload delays a stop by at most this long. */
const LAST_UPLOAD_MS = 2_000;
/** The log may have this many files beyond --max-wals while they are not in the archive. */
const BACKLOG_FILES = 8;

/** Connects a member to its archive: records the applied entries, starts and stops the driver, and reports the state. */
export class Archiver implements Part {
  /** Resolves when this member has looked for other writers, or has given up waiting for the archive. */
  readonly checked: Promise<void>;
  readonly #tools: Tools;
  readonly #driver: Driver;
  readonly #stopping = new AbortController();
  readonly #hasher = new EffectHasher();
  readonly #times: CommitTimes;
  #onChecked = (): void => undefined;
  #run: { readonly startedAt: number; readonly shipping: Promise<void>; readonly upkeep: Promise<unknown> } | undefined;

  constructor(replicator: Replicator, deps: ArchiverDeps) {
    this.#tools = createTools(replicator, deps, this.#stopping.signal);
    this.#driver = new Driver(this.#tools);
    this.#times = new CommitTimes(replicator);
    this.checked = new Promise((resolve) => {
      this.#onChecked = resolve;
    });
  }

  /** For the plan of a recovery. A follower knows only from its leader that the rival was replaced. */
  get localRival(): { readonly timeline: string; readonly revision: number } | undefined {
    const { state, problems } = this.#tools;
    const tip = problems.get("rival") === undefined ? undefined : state.localRival;
    return tip && { timeline: timelineIdOf(tip.history), revision: tip.last.revision };
  }

  /** For operators. */
  get status(): ArchiveStatus {
    const { archive, marks, replicator, settings, state } = this.#tools;
    const now = replicator.env.now();
    const problems = this.#tools.problems.byKind;
    const isSilent = !state.hasProbed && now - (this.#run?.startedAt ?? now) > SILENCE_MS;
    if (isSilent && !problems.has("access")) {
      problems.set("access", `${archive.url} has not answered since the start: check the mount, or AWS_ENDPOINT_URL`);
    }
    const lagMs = now - (marks.appliedAt(state.shipped?.index ?? 0) ?? now);
    return { lagMs, intervalMs: settings.intervalMs, content: state.content, verified: this.#verified, problems };
  }

  /** For peers. */
  get report(): Report {
    const { confirmation, notes, ownLog, problems, replicator, settings, state, verifier } = this.#tools;
    const { position, upkeep } = state.leadership ?? {};
    return {
      time: Math.floor(replicator.env.wallClock()),
      archiveId: state.archiveId,
      shipped: state.shipped,
      sealed: position?.end?.seal && { history: position.place.history, index: position.end.index },
      ageMs: state.sealedAge.ms,
      writers: ownLog.writers,
      entries: notes.entries,
      content: state.content,
      verified: this.#verified,
      rival: problems.get("rival"),
      verification: problems.get("verification"),
      failedReplay: notes.failedReplay,
      task: upkeep?.assignment?.task,
      job: verifier.job,
      isFit: !isFailing(state, "probe", "listing", "following", "confirming") && !confirmation.seesOtherArchive,
      hasKeys: settings.identityFile !== undefined,
    };
  }

  get #verified(): Report["verified"] {
    const { replicator, state } = this.#tools;
    if (state.verified === undefined) return undefined;
    const { passedAt, isReplayed, through } = state.verified;
    return { agoMs: Math.floor(replicator.env.now() - passedAt), isReplayed, through };
  }

  /** Every member keeps its log until it is in the archive, because it may lead next. */
  get logNeededAfter(): number {
    const { replicator, state, wal } = this.#tools;
    const index = state.baseInFlight?.restartsLog ? state.baseInFlight.index : (state.shipped?.index ?? 0);
    const isCutAlready = index > 0 && index + 1 < wal.firstIndex;
    if (isCutAlready || wal.segmentCount > replicator.config.keepSegments + BACKLOG_FILES) return Infinity;
    // A survey reads the last shipped entry, and that needs the term of the entry before it.
    return Math.max(0, index - 2);
  }

  start(): void {
    const { archive, problems, ready } = this.#tools;
    problems.set("identity", archive.keyProblem);
    ready.then(
      () => this.#startDriver(),
      // The member stops, and reports the reason itself.
      () => undefined,
    );
  }

  #startDriver(): void {
    const { env, scope } = this.#tools.replicator;
    const patience = scope.after(FIRST_CHECK_MS, this.#onChecked);
    const started = this.#driver.runStart().then(() => {
      patience.cancel();
      this.#onChecked();
    });
    this.#run = {
      startedAt: env.now(),
      shipping: started.then(() => this.#driver.runShipping()),
      upkeep: started.then(() => Promise.all([this.#driver.runUpkeep(), this.#driver.runHeartbeat()])),
    };
  }

  appliedInPart(events: readonly KeyEvent[]): void {
    this.#hasher.add(events, this.#tools.replicator.machine.auth.revision);
  }

  applied(outcome: Applied, entry: Entry): void {
    const { clock, marks, replicator } = this.#tools;
    const now = replicator.env.now();
    const time = clock.time(now);
    const hash = this.#hasher.finish(outcome, replicator.machine.auth.revision);
    marks.add(outcome, hash, entry.data.length, this.#times.earliest(time, now), time, now);
  }

  /** This work is not part of the rounds, because it must go on while a call to the archive hangs. */
  ticked(): void {
    const { notes } = this.#tools;
    this.#times.tick();
    if (notes.isOpen) notes.tick();
  }

  roleChanged({ role }: SoftState): void {
    if (role === "leader") this.#driver.wake();
  }

  /** A member that has led until now ships once more, because the whole cluster may be stopping. */
  async stop(): Promise<void> {
    const tools = this.#tools;
    const abort = (): void => this.#stopping.abort(errors.stopped);
    if (tools.state.leadership?.position === undefined || isShippingStuck(tools.state)) abort();
    const limit = tools.replicator.env.setTimer(abort, LAST_UPLOAD_MS);
    await this.#run?.shipping;
    const position = this.#writablePosition;
    if (position !== undefined) await attempt(tools, "log", () => shipLog(tools, position));
    limit.cancel();
    abort();
    await Promise.all([this.#run?.upkeep, tools.background.base, tools.verifier.stop(), tools.notes.close()]);
  }

  get #writablePosition(): Position | undefined {
    const { state } = this.#tools;
    const position = state.leadership?.position;
    return position?.isClaimed && position.end !== undefined && !isShippingStuck(state) ? position : undefined;
  }
}
