import type { Entry, SoftState } from "../../../raft/types.ts";
import type { KeyEvent } from "../../../storage/mvcc/mvcc.ts";
import { errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import type { Part } from "../../replica/part.ts";
import type { Replica } from "../../replica/replica.ts";
import { Timers } from "../../replica/timers.ts";
import type { Applied } from "../../state/machine.ts";
import { ENCRYPTED, untilAborted } from "../archive.ts";
import { EffectHasher, Marks } from "../marks.ts";
import { type Base, firstOfSpan, randomHex } from "../objects.ts";
import { probe } from "../probe.ts";
import type { ArchiveStatus } from "../status.ts";
import { ClusterClock } from "./cluster-clock.ts";
import { CommitTimes } from "./commit-times.ts";
import { Confirmation } from "./confirmation.ts";
import type { ArchiverDeps, Context } from "./context.ts";
import { OwnLog } from "./own-log.ts";
import { Problems } from "./problems.ts";
import { ARCHIVE_PATH, ARCHIVE_REPORT_PATH, ask, type Report, reportIn, reportsOfPeers } from "./report.ts";
import { Shipper } from "./shipper.ts";
import { NO_RECIPIENT, Surveyor } from "./survey.ts";
import { Verifications } from "./verifications.ts";
import { replayDirOf } from "./verify.ts";

const LONGEST_ROUND_MS = 5_000;
/** An archive that does not answer delays a start by this long. */
const FIRST_CHECK_MS = 3_000;
const SILENCE_MS = 6_000;
const LAST_UPLOAD_MS = 2_000;

/** The part of a member that runs its archive, in rounds. The leader ships, and followers confirm and verify. */
export class Archiver implements Part {
  /** Resolves when this member has looked for other writers, or has given up waiting for the archive. */
  readonly checked: Promise<void>;
  readonly #context: Context;
  readonly #timers: Timers;
  readonly #stopping = new AbortController();
  readonly #hasher = new EffectHasher();
  readonly #marks: Marks;
  readonly #times: CommitTimes;
  readonly #clock: ClusterClock;
  readonly #ownLog: OwnLog;
  readonly #surveyor: Surveyor;
  readonly #shipper: Shipper;
  readonly #confirmation: Confirmation;
  readonly #verifications: Verifications;
  #onChecked = (): void => undefined;
  #running: Promise<void> | undefined;
  #content: ArchiveStatus["content"];
  /** Set from the first call to the archive until the probe has passed. */
  #probingSince: number | undefined;
  #hasProbed = false;
  #hasSurveyed = false;
  #isElected = false;
  #uploadAt = 0;

  constructor(replica: Replica, deps: ArchiverDeps) {
    const { env, machine, memberId } = replica;
    const { signal } = this.#stopping;
    const problems = new Problems(replica, deps.archive.url, signal);
    const writer = `${hexId(memberId)}-${randomHex(env)}`;
    const context = { ...deps, archive: untilAborted(deps.archive, signal), replica, signal, problems, writer };
    this.#context = context;
    this.#timers = new Timers(env);
    this.#times = new CommitTimes(replica);
    this.#clock = new ClusterClock(context);
    this.#marks = new Marks(machine.appliedIndex, machine.mvcc.currentRevision, this.#clock.time(), env.now());
    this.#ownLog = new OwnLog(context);
    this.#surveyor = new Surveyor(context, this.#ownLog);
    this.#shipper = new Shipper(context, {
      ownLog: this.#ownLog,
      surveyor: this.#surveyor,
      marks: this.#marks,
      clock: this.#clock,
    });
    this.#confirmation = new Confirmation(context, this.#surveyor);
    this.#verifications = new Verifications(context, this.#shipper, this.#clock);
    this.checked = new Promise((resolve) => {
      this.#onChecked = resolve;
    });
  }

  get status(): ArchiveStatus {
    const { archive, replica, settings } = this.#context;
    const now = replica.env.now();
    const problems = this.#context.problems.byKind;
    if (now - (this.#probingSince ?? now) > SILENCE_MS && !problems.has("access")) {
      problems.set("access", `${archive.url} has not answered since the start: check the mount, or AWS_ENDPOINT_URL`);
    }
    const lagMs = now - (this.#marks.appliedAt(this.#shipper.shipped?.index ?? 0) ?? now);
    const { verified } = this.#verifications.report;
    return { lagMs, intervalMs: settings.intervalMs, content: this.#content, verified, problems };
  }

  get report(): Report {
    const { problems, replica, settings } = this.#context;
    const { shipped, position, lastAge } = this.#shipper;
    return {
      ...this.#verifications.report,
      time: Math.floor(replica.env.wallClock()),
      archiveId: this.#surveyor.archiveId,
      shipped,
      sealed: position?.end?.seal && { history: position.history, index: position.end.index },
      ageMs: lastAge.ms,
      writers: this.#ownLog.writers,
      content: this.#content,
      rival: problems.get("rival"),
      verification: problems.get("verification"),
      isFit: (problems.get("round") ?? problems.get("unseen")) === undefined,
      hasKeys: settings.identityFile !== undefined,
    };
  }

  get logNeededAfter(): number {
    return this.#shipper.logNeededAfter;
  }

  start(): void {
    const { archive, problems, ready } = this.#context;
    problems.set("identity", archive.keyProblem);
    ready.then(
      () => {
        this.#running = this.#run();
      },
      // The member stops, and reports the reason itself.
      () => undefined,
    );
  }

  appliedInPart(events: readonly KeyEvent[]): void {
    this.#hasher.add(events, this.#context.replica.machine.auth.revision);
  }

  applied(outcome: Applied, entry: Entry): void {
    const { env, machine } = this.#context.replica;
    const now = env.now();
    const time = this.#clock.time(now);
    const hash = this.#hasher.finish(outcome, machine.auth.revision);
    this.#marks.add(outcome, hash, entry.data.length, this.#times.earliest(time, now), time, now);
  }

  ticked(): void {
    this.#times.tick();
    this.#shipper.tick();
  }

  roleChanged({ role }: SoftState): void {
    if (role !== "leader") return;
    this.#isElected = true;
    this.#timers.cancel();
  }

  /** A member that has led until now ships once more, because the whole cluster may be stopping. */
  async stop(): Promise<void> {
    const { problems, replica } = this.#context;
    const shipper = this.#shipper;
    this.#timers.stop();
    const abort = (): void => this.#stopping.abort(errors.stopped);
    const { position } = shipper;
    if (position === undefined || problems.get("round") !== undefined) abort();
    const limit = replica.env.setTimer(abort, LAST_UPLOAD_MS);
    await this.#running;
    if (position !== undefined && problems.get("round") === undefined) {
      await problems.attempt("round", () => shipper.ship(shipper.position ?? position, this.#marks.close()));
    }
    limit.cancel();
    abort();
    await Promise.all([shipper.background, this.#ownLog.saved, this.#verifications.stop()]);
  }

  async #run(): Promise<void> {
    const { problems, replica, settings } = this.#context;
    const { env } = replica;
    // A whole number of rounds makes an interval.
    const roundMs = settings.intervalMs / Math.ceil(settings.intervalMs / LONGEST_ROUND_MS);
    const patience = env.setTimer(this.#onChecked, FIRST_CHECK_MS);
    await problems.attempt("round", () => this.#check());
    patience.cancel();
    this.#onChecked();
    while (!this.#timers.isStopped) {
      const [startedAt, isElected, hasFailed] = [env.now(), this.#isElected, problems.get("round") !== undefined];
      const isDue = isElected || hasFailed || startedAt >= this.#uploadAt;
      if (isDue) this.#uploadAt = startedAt + settings.intervalMs - roundMs / 2;
      this.#isElected = false;
      await problems.attempt("round", async () => {
        await this.#clock.compare(isElected, (since, ms) => this.#marks.shift(since, ms));
        await (replica.isLeader ? this.#lead(isDue) : this.#follow());
      });
      if (hasFailed && problems.get("round") === undefined && replica.isLeader)
        replica.log.info({}, "the archive works again");
      if (!this.#isElected) await this.#timers.sleep(Math.max(0, startedAt + roundMs - env.now()));
    }
  }

  /** Each member proves once that it can use the archive, because it may lead next. */
  async #check(): Promise<void> {
    const { archive, disk, replica, history } = this.#context;
    if (!this.#hasProbed) {
      this.#probingSince ??= replica.env.now();
      await disk.removeTree(replayDirOf(replica.config));
      await probe(archive, replica.env, replica.log);
      [this.#hasProbed, this.#probingSince] = [true, undefined];
    }
    if (this.#hasSurveyed || history() === undefined) return;
    const { tip } = await this.#surveyor.survey();
    this.#hasSurveyed = true;
    if (tip?.end === undefined || this.#shipper.shipped !== undefined) return;
    this.#shipper.learn({ history: tip.history, index: tip.end.index }, tip.ageMs);
    this.#content = contentOf(tip.bases);
  }

  async #lead(isDue: boolean): Promise<void> {
    const shipper = this.#shipper;
    // The members that know the last writer may all restart before the archive answers again.
    if (this.#context.problems.get("round") !== undefined)
      for (const report of await reportsOfPeers(this.#context)) this.#ownLog.learn(report);
    await this.#check();
    await shipper.lead(isDue);
    if (shipper.position === undefined) return;
    // The followers now confirm this member's archive.
    this.#context.problems.set("unseen", undefined);
    this.#content = contentOf(shipper.position.bases);
    await this.#verifications.lead(shipper.position);
  }

  async #follow(): Promise<void> {
    const { archive, problems, replica } = this.#context;
    const { leader } = replica.role;
    const shipper = this.#shipper;
    [shipper.position, shipper.neededBase] = [undefined, undefined];
    for (const cause of ["base", "pruning"] as const) problems.set(cause, undefined);
    const response = leader === 0n ? undefined : await ask(this.#context, leader, ARCHIVE_REPORT_PATH);
    const report = reportIn(response);
    if (report !== undefined) this.#ownLog.learn(report);
    if (report?.shipped !== undefined) shipper.learn(report.shipped, report.ageMs);
    if (response?.status === 404) await this.#followEarlierRelease(leader);
    await this.#check();
    if (report === undefined) return;
    this.#content = report.content;
    if (report.sealed !== undefined) problems.set("rival", report.rival);
    if (report.content)
      problems.set("recipient", report.content.isEncrypted && !archive.encrypts ? NO_RECIPIENT : undefined);
    this.#verifications.follow(report);
    await this.#confirmation.confirm(report);
  }

  async #followEarlierRelease(leader: bigint): Promise<void> {
    const response = await ask(this.#context, leader, ARCHIVE_PATH);
    if (response?.status === 404) throw new Error("the leader does not archive: give --archive to all members");
    const index = response?.status === 200 ? Number(response.body.toString()) : 0;
    const history = this.#context.history()?.id;
    if (history !== undefined && Number.isSafeInteger(index) && index > 0) this.#shipper.learn({ history, index });
  }
}

function contentOf(bases: readonly Base[]): ArchiveStatus["content"] {
  const first = firstOfSpan(bases);
  return first && { isEncrypted: (bases.at(-1) as Base).path.endsWith(ENCRYPTED), restoresFrom: first.time };
}
