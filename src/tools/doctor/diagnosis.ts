/** The result of an examination. Its texts have no control characters. The page of the console imports this file. */

import type { StateName } from "../../platform/member-state.ts";
import type { Instruction, Step } from "../../server/recovery/next-step.ts";
import type { RoleFigures } from "./roles.ts";

export type Severity = "ok" | "notice" | "warning" | "critical";

export interface Diagnosis {
  /** One sentence. */
  readonly summary: string;
  /** That of the worst problem. */
  readonly severity: Severity;
  /** The worst one first. */
  readonly problems: readonly Problem[];
  readonly members: readonly MemberHealth[];
  readonly archive: ArchiveHealth;
  /** What could not be checked, and why. */
  readonly unchecked: readonly string[];
  /** False if a check was tried and gave no result. The cluster may then have more problems. */
  readonly isComplete: boolean;
}

/** A field is missing if its value is unknown. What is wrong with the archive is in the problems. */
export interface ArchiveHealth {
  readonly state: "none" | "read-only" | "unknown" | "no-base" | "has-base";
  /** Such as "encrypted, 3 s behind, verified 2 h ago, restores Mon 12:00 to now". */
  readonly summary: string;
  readonly lagMs?: number;
  readonly isEncrypted?: boolean;
  /** In ms since 1970. */
  readonly restoresFrom?: number;
  readonly verified?: { readonly agoMs: number; readonly isReplayed: boolean } | undefined;
}

export interface Problem {
  /** For scripts, such as "member-down". Several problems can have the same kind. */
  readonly kind: string;
  readonly severity: Exclude<Severity, "ok">;
  readonly title: string;
  readonly meaning: string;
  readonly ifIgnored: string;
  /** The reason for `command` or `step`. Without them, it is the whole step. */
  readonly nextStep: string;
  /** A line for a POSIX shell. It comes before `step`. */
  readonly command?: string | undefined;
  /** Where `command` runs, if not on the machine of the doctor. */
  readonly machine?: string | undefined;
  /** The members to stop and to start, and the command of a recovery. Only one problem has it. */
  readonly step?: Step | undefined;
  /** Each has its condition, such as that the first step is impossible. Only these give up members. */
  readonly laterSteps?: readonly Instruction[] | undefined;
  /** The one of `laterSteps` for the case that the members that `step` starts are lost for good. */
  readonly stepIfLost?: Step | undefined;
  /** A file in docs/ and its anchor, such as "capacity.md#disk-quota-and-the-alarm-nospace". */
  readonly manual: string;
  /** Names. */
  readonly members: readonly string[];
}

export interface MemberHealth extends RoleFigures {
  /** The id, if the member has no name yet or the list of members cannot be read. */
  readonly name: string;
  /** In hexadecimal digits. */
  readonly id: string;
  /** Empty if it is unknown. */
  readonly address: string;
  readonly role: "leader" | "follower" | "learner" | "replica" | "unknown";
  /** Whether the member answers this program or the other members. */
  readonly isReachable: boolean;
  /** A few words. */
  readonly state: string;
  /** How serious `state` is. A problem that names the member can be more serious. */
  readonly stateSeverity: Severity;
  /** Missing if the member does not tell it. */
  readonly lifecycleState?: StateName | undefined;
}

/** Returns the lifecycle state to show beside `state`. A member keeps the state "serving" even when it cannot serve. */
export function shownLifecycle({ state, stateSeverity, lifecycleState }: MemberHealth): StateName | undefined {
  const hasProblem = stateSeverity === "warning" || stateSeverity === "critical";
  return lifecycleState === state || (lifecycleState === "serving" && hasProblem) ? undefined : lifecycleState;
}
