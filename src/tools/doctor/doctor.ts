import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { abortable, pause } from "../../platform/abortable.ts";
import type { Session } from "../cli/connection/session.ts";
import { backupsAt, type Verdicts } from "./backups.ts";
import { diagnosisOf, problemsOf } from "./diagnose.ts";
import type { Diagnosis, Problem } from "./diagnosis.ts";
import { type Evidence, evidenceOf, type Sample } from "./evidence.ts";
import { LOSS_WINDOW_MS, needsLongerLook } from "./lost-entries.ts";
import type { DoctorOptions } from "./options.ts";
import { isNothingReachable } from "./rules/addresses.ts";
import { Surveyor } from "./survey.ts";
import { HOUR_MS, MINUTE_MS } from "./wording.ts";

/** Rates need two surveys. Several heartbeats fit between them. */
const GAP_MS = 1_000;
/** An older survey says nothing about the present rates, or about the time at which a member was lost. */
const STALE_MS = MINUTE_MS;
/** These states also pass by in a healthy cluster: in an election or a renewal, after a start, or on a busy machine. */
const UNSTEADY =
  /^(no-leader|no-majority|no-progress|members-disconnected|member-(down|not-started|cut-off|behind|stalled|moved|opening|waiting|joining|starting|removed|stopping)|replica-(down|cut-off|lag)|scaled-down|archive-(no-base|not-verified)|slow-disk|cannot-(restart|reconnect)|unreachable-timeout)$/;
/** They count when they have lasted this long. */
const CONFIRM_MS = 3_000;

/** Examines a cluster. Keeps samples of the last hour, for rates, forecasts and the times at which members were lost. */
export class Doctor {
  readonly #surveyor: Surveyor;
  readonly #options: DoctorOptions;
  readonly #closed = new AbortController();
  readonly #verdicts: Verdicts = new Map();
  #history: Sample[] = [];
  #alive: ReadonlySet<string> = new Set();
  #lostAt: ReadonlyMap<string, number> = new Map();
  /** When each unsteady problem of the last survey was first seen. */
  #firstSeen: ReadonlyMap<string, number> = new Map();
  #running: Promise<Diagnosis> | undefined;

  constructor(session: Session, options: DoctorOptions) {
    this.#surveyor = new Surveyor(session, { ...options, readsUsage: true, testsProgress: true });
    this.#options = options;
  }

  /** Takes a second at first, and some seconds while it confirms a new problem. Calls at the same time share a result. */
  examine(signal?: AbortSignal): Promise<Diagnosis> {
    this.#running ??= this.#examine().finally(() => {
      this.#running = undefined;
    });
    return abortable(this.#running, signal);
  }

  close(): void {
    this.#closed.abort();
    this.#surveyor.close();
  }

  async #examine(): Promise<Diagnosis> {
    let giveUpAt: number | undefined;
    let isPatient = false;
    for (;;) {
      const { evidence, hasRates } = await this.#gather(isPatient);
      const at = Date.now();
      const problems = problemsOf(evidence);
      // No other member confirms this problem. The cause may be a busy machine, also this one.
      isPatient ||= problems.some(({ kind }) => kind === "unreachable-timeout");
      const keys = problems.filter(({ kind, severity }) => severity !== "notice" && UNSTEADY.test(kind)).map(keyOf);
      this.#firstSeen = new Map(keys.map((key) => [key, this.#firstSeen.get(key) ?? at]));
      const isConfirmed = problems.every((problem) => at - (this.#firstSeen.get(keyOf(problem)) ?? 0) >= CONFIRM_MS);
      giveUpAt ??= at + 3 * CONFIRM_MS;
      if (!hasRates && !isNothingReachable(evidence) && at < giveUpAt) continue;
      if (needsLongerLook(evidence) && at < giveUpAt) continue;
      // Problems that replace each other for so long are no accident either.
      if (isConfirmed || at >= giveUpAt) return diagnosisOf(evidence, problems);
    }
  }

  async #gather(isPatient: boolean): Promise<{ readonly evidence: Evidence; readonly hasRates: boolean }> {
    const options = this.#options;
    const { signal } = this.#closed;
    const last = this.#history.at(-1)?.at ?? 0;
    await pause(Math.min(GAP_MS, Math.max(0, last + GAP_MS - Date.now())), signal);
    const [survey, ownCertificateEndsAt] = await Promise.all([
      this.#surveyor.survey(signal, isPatient),
      options.cert === undefined ? undefined : endOf(options.cert),
    ]);
    const { at, clusterId } = survey;
    const backups =
      options.backups === undefined ? undefined : await backupsAt(options.backups, clusterId, this.#verdicts);
    const hasRates = at - last < STALE_MS;
    if (!hasRates) this.#firstSeen = new Map();
    const history = this.#history;
    const evidence = evidenceOf({ survey, history, lostAt: new Map(), backups, ownCertificateEndsAt, options });

    const lost = evidence.members.filter(({ isAlive }) => !isAlive);
    const times = lost.map(({ id }) => [id, hasRates && this.#alive.has(id) ? at : this.#lostAt.get(id)] as const);
    this.#lostAt = new Map(times.flatMap(([id, time]) => (time === undefined || !hasRates ? [] : [[id, time]])));
    // Without rates, a member that has long been paused can seem alive.
    const alive = evidence.members.filter(({ isAlive, vitals }) => vitals !== undefined || (isAlive && hasRates));
    this.#alive = new Set(alive.map(({ id }) => id));
    // One sample for each minute is enough, and the recent ones, which show lost entries and a disk that hangs.
    const minuteOf = (sample: Sample | undefined): number => Math.floor((sample?.at ?? 0) / MINUTE_MS);
    this.#history = [
      ...history.filter(
        (sample, i) => at - sample.at < (minuteOf(sample) === minuteOf(history[i - 1]) ? LOSS_WINDOW_MS : HOUR_MS),
      ),
      { at, vitals: new Map(evidence.answering.map(({ id, vitals }) => [id, vitals])) },
    ];
    return { evidence: { ...evidence, lostAt: this.#lostAt }, hasRates };
  }
}

/** The cluster stays without a leader while the explanation for it changes. */
const keyOf = ({ kind, severity, members }: Problem): string =>
  severity === "critical" && UNSTEADY.test(kind) ? severity : `${kind} ${members.join(" ")}`;

/** The session has checked the file. It can be unreadable for a moment while it is renewed. */
const endOf = (path: string): Promise<number | undefined> =>
  readFile(path)
    .then((pem) => Date.parse(new X509Certificate(pem).validTo))
    .catch(() => undefined);
