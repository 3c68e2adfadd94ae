import { EventEmitter, once } from "node:events";
import { pause } from "../../platform/abortable.ts";
import { messageOf } from "../cli/failure.ts";
import type { Diagnosis, Severity } from "../doctor/diagnosis.ts";
import { Doctor } from "../doctor/doctor.ts";
import type { OpenCluster } from "./open-cluster.ts";
import { forPage } from "./page-words.ts";
import { stream } from "./route.ts";

const WATCHED_MS = 2_000;
/** Without a page, examinations only collect the samples for forecasts and for "since". */
const UNWATCHED_MS = 20_000;
const MOST_CHANGES = 20;

export interface HealthChange {
  readonly at: number;
  readonly severity: Severity;
  readonly summary: string;
}

export interface HealthReport extends Diagnosis {
  readonly at: number;
  /** Since the start of the command, the latest first. */
  readonly changes: readonly HealthChange[];
}

/** Examines a cluster again and again, once for all pages. */
export class Checkups {
  readonly #events = new EventEmitter().setMaxListeners(0);
  #latest: HealthReport | undefined;
  #failure: string | undefined;
  #watchers = 0;

  constructor({ session, doctorOptions, closed }: OpenCluster) {
    const doctor = new Doctor(session, doctorOptions);
    closed.addEventListener("abort", () => doctor.close());
    void this.#repeat(doctor, closed);
  }

  async *reports(signal: AbortSignal): AsyncGenerator<HealthReport> {
    this.#watchers++;
    try {
      for (let sent: HealthReport | undefined; ; ) {
        if (this.#failure !== undefined) throw new Error(`the examination has failed: ${this.#failure}`);
        if (this.#latest === undefined || this.#latest === sent) await once(this.#events, "examined", { signal });
        else {
          sent = this.#latest;
          yield sent;
        }
      }
    } finally {
      this.#watchers--;
    }
  }

  async #repeat(doctor: Doctor, closed: AbortSignal): Promise<void> {
    while (!closed.aborted) {
      try {
        if (this.#watchers > 0 || Date.now() - (this.#latest?.at ?? 0) >= UNWATCHED_MS) {
          this.#record(await doctor.examine(closed));
        }
      } catch (error) {
        this.#failure = messageOf(error);
      }
      this.#events.emit("examined");
      // It rejects only when the loop ends.
      await pause(WATCHED_MS, closed).catch(() => undefined);
    }
  }

  #record(diagnosis: Diagnosis): void {
    const { severity, summary } = diagnosis;
    const last = this.#latest;
    const at = Date.now();
    const isSame = last !== undefined && stateOf(last) === stateOf(diagnosis);
    const changes = isSame ? last.changes : [{ at, severity, summary }, ...(last?.changes ?? [])];
    // The advice about the archive names flags of the members.
    const problems = diagnosis.problems.map((problem) =>
      problem.kind.startsWith("archive-") ? problem : { ...problem, nextStep: forPage(problem.nextStep) },
    );
    this.#latest = {
      ...diagnosis,
      problems,
      unchecked: diagnosis.unchecked.map(forPage),
      at,
      changes: changes.slice(0, MOST_CHANGES),
    };
    this.#failure = undefined;
  }
}

/** The texts of a problem have numbers that change all the time. */
const stateOf = ({ problems, members, isComplete }: Diagnosis): string =>
  JSON.stringify([
    problems.map(({ kind, members }) => [kind, members]),
    members.map(({ id, role }) => [id, role]),
    isComplete,
  ]);

export const healthRoutes = {
  reports: stream({}, (cluster, _, signal) =>
    cluster.kept(Checkups).reports(AbortSignal.any([signal, cluster.closed])),
  ),
  /** Fails after a restore. The page then asks again. */
  restoredAt: stream({}, async function* ({ restoredAt = 0, closed }, _, signal) {
    yield restoredAt;
    if (!closed.aborted) await once(closed, "abort", { signal });
    throw new Error("the cluster was restored");
  }),
};
