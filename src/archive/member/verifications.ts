import { errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import type { HistoryPoint } from "../../datadir/history/descent.ts";
import { untilAborted } from "../archive.ts";
import { firstOfSpan, randomHex } from "../objects.ts";
import { oldestNeededBase, prune } from "../prune.ts";
import { VERIFY_EVERY_MS } from "../status.ts";
import type { ClusterClock } from "./cluster-clock.ts";
import type { Context } from "./context.ts";
import { type Outcome, type Report, reportOf, reportsOfPeers, type Task } from "./report.ts";
import type { Position, Shipper } from "./shipper.ts";
import { verify } from "./verify.ts";

/** A follower that has not worked on its task for this long loses it. */
const SILENCE_MS = 20_000;
/** Each failure doubles the pause, because it costs downloads and perhaps a base. */
const FIRST_PAUSE_MS = 2_000;

/** The leader decides when the archive is verified and by whom, and prunes it only after a verification has passed. */
export class Verifications {
  readonly #context: Context;
  readonly #shipper: Shipper;
  readonly #clock: ClusterClock;
  #verified: { readonly at: number; readonly isReplayed: boolean; readonly through: HistoryPoint } | undefined;
  #asked: { readonly task: Task; readonly verifier: bigint; heardAt: number } | undefined;
  /** The last verifier that has failed or fallen silent. Its own view of the archive may be at fault. */
  #suspect: bigint | undefined;
  #pause = { ms: 0, until: 0 };
  #job: { readonly id: string; readonly ending: AbortController; outcome?: Outcome } | undefined;
  /** Jobs use one directory, so each waits for the one before it. */
  #jobs = Promise.resolve();
  /** A verification allows the removal of all that precedes `kept`. */
  #unpruned: { readonly kept: string; pauseMs: number; dueAt: number } | undefined;
  #pruning: Promise<void> | undefined;

  constructor(context: Context, shipper: Shipper, clock: ClusterClock) {
    this.#context = context;
    this.#shipper = shipper;
    this.#clock = clock;
  }

  get report(): Pick<Report, "verified" | "task" | "job"> {
    const [verified, job] = [this.#verified, this.#job];
    const agoMs = Math.floor(this.#context.replica.env.now() - (verified?.at ?? 0));
    return {
      verified: verified && { agoMs, isReplayed: verified.isReplayed, through: verified.through },
      task: this.#asked?.task,
      job: job && { id: job.id, outcome: job.outcome },
    };
  }

  follow({ verified, verification, task }: Report): void {
    const { problems, replica } = this.#context;
    [this.#asked, this.#unpruned] = [undefined, undefined];
    this.#verified = verified && { ...verified, at: replica.env.now() - verified.agoMs };
    problems.set("verification", verification);
    this.#workOn(task);
  }

  async lead(position: Position): Promise<void> {
    const { env, memberId } = this.#context.replica;
    if (this.#verified?.through.history !== position.history) this.#verified = undefined;
    this.#pruneIfDue(position);
    const asked = this.#asked;
    if (asked?.task.through.history !== position.history) return await this.#askIfDue(position);
    const { job } = (asked.verifier === memberId ? this.report : await reportOf(this.#context, asked.verifier)) ?? {};
    const outcome = job?.id === asked.task.id ? job.outcome : undefined;
    if (job?.id === asked.task.id) asked.heardAt = env.now();
    if (outcome === undefined && env.now() - asked.heardAt < SILENCE_MS) return;
    this.#asked = undefined;
    this.#suspect = outcome === undefined || outcome.failure !== undefined ? asked.verifier : undefined;
    if (outcome !== undefined) this.#conclude(position, asked.task, outcome);
  }

  async stop(): Promise<void> {
    this.#workOn(undefined);
    await Promise.all([this.#jobs, this.#pruning]);
  }

  get #everyMs(): number {
    return Math.min(VERIFY_EVERY_MS, this.#context.settings.retentionMs / 2);
  }

  async #askIfDue({ history, bases, end }: Position): Promise<void> {
    const { archive, problems, replica, settings } = this.#context;
    const { env, memberId } = replica;
    const [shipper, verified, first] = [this.#shipper, this.#verified, firstOfSpan(bases)];
    if (first === undefined || end === undefined || shipper.neededBase || shipper.background || this.#pruning) return;
    const isCurrent = verified && env.now() - verified.at < this.#everyMs && verified.through.index >= first.index;
    if ((isCurrent && problems.get("verification") === undefined) || env.now() < this.#pause.until) return;
    this.#unpruned = undefined;
    const horizon = { time: this.#clock.time() - settings.retentionMs, ageMs: shipper.ageMs - settings.retentionMs };
    const kept = (await oldestNeededBase(archive, history, horizon))?.path;
    const fit = (await reportsOfPeers(this.#context)).filter(({ id, isFit }) => isFit && id !== this.#suspect);
    const verifier = (fit.find(({ hasKeys }) => hasKeys) ?? fit[0])?.id ?? memberId;
    const after = verified?.through.index ?? bases.at(-2)?.index ?? 0;
    const task = { id: randomHex(env), verifier: hexId(verifier), after, through: { history, index: end.index }, kept };
    this.#asked = { task, verifier, heardAt: env.now() };
    this.#workOn(task);
  }

  #conclude(
    position: Position,
    { through, kept, verifier }: Task,
    { isReplayed, failure, neededBase, keptFailure }: Outcome,
  ): void {
    const { problems, replica } = this.#context;
    const { env, log } = replica;
    this.#shipper.neededBase = neededBase;
    if (failure !== undefined || neededBase !== undefined) {
      const ms = Math.min(this.#everyMs, 2 * this.#pause.ms || FIRST_PAUSE_MS);
      this.#pause = { ms, until: env.now() + ms };
      if (failure) problems.set("verification", `${failure}${neededBase ? " (the leader uploads a new base)" : ""}`);
      return;
    }
    this.#verified = { at: env.now(), isReplayed, through };
    this.#pause = { ms: 0, until: 0 };
    log.info({ verifier, index: through.index, replayed: isReplayed }, "verified the archive");
    problems.set("verification", undefined);
    if (keptFailure !== undefined) log.warn({ error: keptFailure }, "the archive is not pruned up to a damaged base");
    if (kept === undefined || keptFailure !== undefined) problems.set("pruning", undefined);
    else this.#unpruned = { kept, pauseMs: FIRST_PAUSE_MS, dueAt: 0 };
    this.#pruneIfDue(position);
  }

  #pruneIfDue(position: Position): void {
    const { archive, problems, replica } = this.#context;
    const unpruned = this.#unpruned;
    if (unpruned === undefined || this.#pruning !== undefined || replica.env.now() < unpruned.dueAt) return;
    const work = async (): Promise<void> => {
      const objects = await prune(archive, position.history, unpruned.kept);
      const keptAt = position.bases.findIndex(({ path }) => path === unpruned.kept);
      position.bases = position.bases.slice(Math.max(0, keptAt));
      this.#unpruned = undefined;
      if (objects > 0) replica.log.info({ objects }, "pruned the archive");
    };
    this.#pruning = problems.attempt("pruning", work).then(() => {
      unpruned.dueAt = replica.env.now() + unpruned.pauseMs;
      unpruned.pauseMs *= 2;
      this.#pruning = undefined;
    });
  }

  /** Begins the task if it is this member's, and ends any other. */
  #workOn(task: Task | undefined): void {
    const { archive, replica, signal: stopping } = this.#context;
    if (task?.id === this.#job?.id) return;
    this.#job?.ending.abort(errors.stopped);
    this.#job = undefined;
    if (task?.verifier !== hexId(replica.memberId) || stopping.aborted) return;
    this.#job = { id: task.id, ending: new AbortController() };
    const job = this.#job;
    const { signal } = job.ending;
    this.#jobs = this.#jobs.then(async () => {
      job.outcome = await verify({ ...this.#context, signal, archive: untilAborted(archive, signal) }, task);
    });
  }
}
