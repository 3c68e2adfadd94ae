/** The input and the output of a decision. */

import type { MemberRecord } from "../../../../storage/stored-json.ts";
import type { WalMetadata } from "../../../../storage/wal/wal.ts";
import type { StateName } from "../../../platform/member-state.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import type { FirstStart } from "../../datadir/start/initial-members.ts";
import type { ArchivedEnd } from "../../datadir/start/member-data.ts";
import type { ForceOrder } from "../../recovery/force/force-new-cluster.ts";
import type { Verdict } from "../../recovery/rules.ts";
import type { Source } from "../../recovery/source.ts";
import type { Finding } from "../inspect.ts";
import type { JoinSurvey } from "../joining/messages.ts";
import type { MemberList, Survey } from "../survey.ts";

/** What a member knows without asking its peers. */
export interface DiskSituation {
  readonly config: Config;
  readonly finding: Finding;
  readonly mayHeal: boolean;
  /** The member has --force-new-cluster, and has not used that flag yet. */
  readonly hasNewForceFlag?: boolean;
  /** Set if `quorate force-new-cluster` has chosen this member. */
  readonly forceOrder?: ForceOrder | undefined;
  /** The action `force` has been executed for the coming incarnation. */
  readonly hasTriedForce?: boolean;
}

export interface Situation extends DiskSituation {
  /** An earlier round has shown that this member has run before. */
  readonly isHealing: boolean;
  /** The fetch whose state has begun to arrive. It goes on, whatever the survey says. */
  readonly arriving?: Fetch | undefined;
  readonly survey: Survey;
  /** Undefined without --join. */
  readonly join: JoinSurvey | undefined;
  /** Undefined if the member writes to no archive, or if this process has created the data or has run with it. */
  readonly succession?: Succession | undefined;
  /** Undefined if the rules of a recovery do not apply to this finding. */
  readonly meeting?: Meeting | undefined;
  /** Why the member must not begin a cluster beside the one in its archive. */
  readonly formerCluster?: string | undefined;
  /** Set if the archive has entries of this cluster that the intact log lacks. */
  readonly archivedEnd?: ArchivedEnd | undefined;
}

/** What this process and its peers have told about their data. */
export interface Meeting {
  readonly own: Source;
  readonly peers: readonly Source[];
}

/** Whether the archive shows that a restore has replaced the timeline on this disk. `none` also stands for an archive that is away. */
export type Succession =
  | { readonly kind: "unchecked" | "none" }
  | {
      readonly kind: "replaced";
      readonly successor: string;
      readonly archiveUrl: string;
      /** The member had started without an answer of the archive, and may have served this data. */
      readonly isLate?: boolean;
    };

/** A peer of this member's cluster that has this member in its list. */
export type Witness = MemberList & { readonly own: MemberRecord };

export type Action =
  /** Locks and opens the store and the log, if there are any. */
  | { readonly kind: "open" }
  /** Opens damaged data, to find out what is left of it. */
  | { readonly kind: "salvage"; readonly cause: string }
  /** Makes this member the only one of its cluster. Without `order`, it follows the flag or finishes an interrupted attempt. */
  | { readonly kind: "force"; readonly order?: ForceOrder }
  /** Starts an incarnation. With `isBehind`, it must hear from a leader before it can become one. With `withdrawal`, it only serves backups. */
  | {
      readonly kind: "run";
      readonly isBehind: boolean;
      readonly withdrawal?: string;
      readonly archivedEnd?: ArchivedEnd | undefined;
      /** Recovered data first records that it begins its timeline. */
      readonly begins?: (Verdict & { readonly kind: "begin" }) | undefined;
    }
  | Retire
  /** Marks recovered data that has never served, so that it never begins. */
  | { readonly kind: "giveUpBirth"; readonly reason: string }
  | Join
  /** Gives up following, and looks at the unchanged data again. */
  | { readonly kind: "reopen"; readonly reason: string }
  /** Creates the log of an initial member, or the empty log of a member that was added. */
  | { readonly kind: "bootstrap" | "enter"; readonly start: FirstStart }
  /** Converts the data of an etcd. */
  | { readonly kind: "adopt" }
  /** Finds the other initial members with the flags --discovery-... */
  | { readonly kind: "discover" }
  /** Creates the data from the archive. */
  | { readonly kind: "restore" }
  /** Asks the join handler at this URL for a member record. */
  | { readonly kind: "apply"; readonly url: string }
  /** Moves the data of a removed member to `removed-N`. */
  | { readonly kind: "setAside" }
  /** The data is an older copy. Marks it as damaged, so that the member heals. */
  | { readonly kind: "distrust"; readonly reason: string }
  | Fetch
  /** Pauses until the next round. `readArchive` first looks whether the archive has data. */
  | {
      readonly kind: "wait" | "readArchive";
      readonly state: StateName;
      readonly reason: string;
      readonly lacks?: number;
    }
  /** Looks in the archive for a successor of this timeline. With `reason`, one is known, and the member waits first. */
  | { readonly kind: "checkSuccessor"; readonly historyId: string; readonly reason?: string }
  /** Ends the process. */
  | { readonly kind: "refuse"; readonly error: Error };

/** Starts an incarnation that only serves backups, and marks the data so that later starts do the same. */
export interface Retire {
  readonly kind: "retire";
  readonly reason: string;
  /** The rival, unless the member has yielded before this start. */
  readonly peer?: Source;
}

/** Begins to fetch the state of another timeline. The data stays until that state has arrived. */
export type Join = Verdict & { readonly kind: "join"; readonly own: Source };

/** Gets what is damaged or missing from the peers. `reasons` say why the other peers are no witnesses. */
export interface Fetch {
  readonly kind: "fetch";
  readonly state: "joining" | "healing";
  readonly ids: WalMetadata;
  readonly witnesses: readonly Witness[];
  readonly reasons: readonly string[];
  readonly hasMetOtherTimeline: boolean;
}

export const waitFor = (reason: string, state: StateName = "waiting"): Action => ({ kind: "wait", state, reason });
export const refuse = (reason: string): Action => ({ kind: "refuse", error: new ConfigError(reason) });
