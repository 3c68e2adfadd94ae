/** Diagnoses three members whose answers a test makes up. */

import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { actionsOf, firstStepOf } from "../../../src/tools/doctor/actions.ts";
import { diagnosisOf, problemsOf } from "../../../src/tools/doctor/diagnose.ts";
import type { Diagnosis, Problem } from "../../../src/tools/doctor/diagnosis.ts";
import { evidenceOf, type Findings, type Sample } from "../../../src/tools/doctor/evidence.ts";
import type { Look } from "../../../src/tools/doctor/look.ts";
import type { SurveyedMember } from "../../../src/tools/doctor/survey.ts";
import type { Measured, Peer, Vitals } from "../../../src/tools/doctor/vitals.ts";
import { HOUR_MS } from "../../../src/tools/doctor/wording.ts";

export const NOW = new Date(2030, 0, 15, 4, 0).getTime();
export const IDS = ["a", "b", "c"];
export const QUORATE = {
  version: "1.0.0",
  isFit: true,
  coreWait: 0,
  heap: 0,
  heapQuota: 1e9,
  history: { disk: undefined, memory: undefined },
  backupAt: NOW,
  certificates: [],
  missingProtections: [],
  archive: undefined,
};

export type Changes = Partial<Omit<Vitals, "measured">> & { readonly measured?: Partial<Measured> | undefined };

/** Of a healthy member, of which "a" leads. Bytes arrive from the others all the time. */
export function vitalsOf(id: string, at: number, changes: Changes = {}): Vitals {
  const peers = new Map<string, Peer>(
    IDS.filter((other) => other !== id).map((other) => [
      other,
      { isActive: true, receivedBytes: at, lostAt: undefined },
    ]),
  );
  const measured: Measured = {
    ...{ startedAt: NOW - 100 * HOUR_MS, leaderChanges: 1, pending: 0, syncs: 10, syncSeconds: 0.01, keys: 10 },
    ...{ compactRevision: 5, openFiles: 30, maxOpenFiles: 1_000, peers, quorate: QUORATE, ...changes.measured },
  };
  return {
    ...{ hasLeader: true, isLeader: id === "a", leaderId: "a", term: 2, committed: 20, applied: 20 },
    ...{ revision: 10, size: 1e6, sizeInUse: 1e6, quota: 1e9, version: "3.6.0", alarms: [], errors: [], ...changes },
    measured: "measured" in changes && changes.measured === undefined ? undefined : measured,
  };
}

export const sample = (agoMs: number, changes: Changes = {}): Sample => ({
  at: NOW - agoMs,
  vitals: new Map(IDS.map((id) => [id, vitalsOf(id, NOW - agoMs, changes)])),
});

export interface Case extends Partial<Findings> {
  readonly all?: Changes;
  readonly host?: string;
  readonly look?: Partial<Look>;
  readonly otherLooks?: readonly Look[];
  readonly changed?: Readonly<Record<string, Partial<SurveyedMember>>>;
  readonly accessFlags?: readonly string[];
  readonly isListed?: boolean;
}

export const SILENT = {
  metrics: undefined,
  vitals: undefined,
  address: undefined,
  failure: { kind: "refused", text: "" },
} as const;

export function diagnose(given: Case): Diagnosis {
  const {
    all,
    host = "http://127.0.0.1",
    look,
    otherLooks = [],
    changed,
    accessFlags = [],
    isListed = true,
    ...findings
  } = given;
  const members = IDS.map((id, at): SurveyedMember => {
    const address = `${host}:${at + 1}`;
    const vitals = vitalsOf(id, NOW, all);
    return {
      ...{ id, name: `m${at + 1}`, peerUrls: [], clientUrls: [address], role: "voter", isStarted: true, address },
      ...{ failure: undefined, metrics: vitals.measured && new Metrics(""), vitals, ...changed?.[id] },
    };
  });
  const looks = [{ url: `${host}:1`, isGiven: true, hasUsers: false, ...look }, ...otherLooks];
  const limits = { backupAgeMs: 26 * HOUR_MS, certificateWarningMs: 336 * HOUR_MS };
  const evidence = evidenceOf({
    survey: { at: NOW, clusterId: 1n, members, isListed, looks },
    history: [sample(1_000, all)],
    lostAt: new Map(),
    backups: undefined,
    ownCertificateEndsAt: undefined,
    options: { ...limits, backups: undefined, cert: undefined, program: "quorate", accessFlags },
    ...findings,
  });
  return diagnosisOf(evidence, problemsOf(evidence));
}

/** All steps of a problem, in one line. */
export function stepsOf(problem: Problem | undefined): string {
  const steps = problem ? [firstStepOf(problem), ...(problem.laterSteps ?? [])] : [];
  const linesOf = (step: (typeof steps)[number]) => actionsOf(step).flatMap(({ text, command }) => [text, command]);
  return steps
    .flatMap((step) => [step.text, ...linesOf(step)])
    .filter(Boolean)
    .join(" ");
}
