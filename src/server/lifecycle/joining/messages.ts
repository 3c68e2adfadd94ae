/** What processes with --join tell each other, as JSON. Ids are hexadecimal. Unknown fields are ignored. */
import * as v from "valibot";
import type { MemberRole } from "../../../../storage/member-role.ts";
import type { WalMetadata } from "../../../../storage/wal/wal.ts";
import { parseAddress } from "../../../platform/network/address.ts";
import { count, listOf, objectOf } from "../../../platform/schemas.ts";
import { timelinePointSchema } from "../../archive/lineage.ts";
import { asTimeline, type Timeline } from "../../datadir/timeline/timeline-file.ts";
import type { ForceOrder } from "../../recovery/force/force-new-cluster.ts";

/** An entry of the member list. The name is empty until an initial member, or a member of `member add`, has started. */
export interface MemberRecord {
  readonly id: string;
  readonly name: string;
  readonly urls: readonly string[];
  readonly role: MemberRole;
  readonly roleChanges?: number | undefined;
  readonly isExtra?: boolean | undefined;
}

/** The cluster, as one member knows it. */
export interface View {
  readonly clusterId: string;
  readonly historyId?: string | undefined;
  readonly memberId: string;
  readonly leaderId?: string | undefined;
  readonly records: readonly MemberRecord[];
  /** The members that this one removes when they stop, because of its --cluster-size. */
  readonly surplus: readonly string[];
  /** The end of the log. */
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly commitIndex?: number | undefined;
  /** Missing if the member is too old (`isTooOld`), and then `commitIndex` and `revision` may be missing too. */
  readonly appliedIndex?: number | undefined;
  readonly hasAuth?: boolean | undefined;
  /** An alarm names this member. */
  readonly hasAlarm?: boolean | undefined;
  readonly revision?: number | undefined;
  /** Of a replica: it has every write that was acknowledged this long ago. */
  readonly lagMs?: number | undefined;
  /** Of a replica: its store differs from those of the voters. */
  readonly isCorrupt?: boolean | undefined;
  /** The timeline, if it supersedes others. */
  readonly promotion?: Timeline | undefined;
}

/**
 * - `empty`: has no data, or only the bootstrap entries, and knows of no cluster.
 * - `waiting`: has no usable data, and does not take part in a bootstrap.
 * - `starting`: reads or heals its data, or has not caught up.
 * - `stopping`: waits for its turn to stop. `stopped`: has taken it.
 */
export type Phase = "empty" | "waiting" | "starting" | "running" | "stopping" | "stopped";

/** What a process says about itself in each request and each reply. */
export interface Presence {
  /** Random, so that processes with equal settings differ. */
  readonly processId: string;
  readonly name: string;
  readonly urls: readonly string[];
  readonly founders: readonly string[];
  readonly phase: Phase;
  /** Set while it takes part in Raft. */
  readonly view?: View | undefined;
  /** In replies to commands and running members: the URLs of the members of which it has heard while it waits. */
  readonly heardOf?: readonly string[] | undefined;
  /** Set while it asks for a record. */
  readonly application?: Application | undefined;
  /** Set while it waits with --archive. */
  readonly archive?: ArchiveFinding | undefined;
  /** The id of the archive and its newest states. Initial members compare this text. */
  readonly archived?: string | undefined;
  /** How many orders of `quorate set-voters` it has taken. */
  readonly orders?: number | undefined;
  /** --replica, whatever its role is. Missing if the process is too old (`isTooOld`). */
  readonly hasReplicaFlag?: boolean | undefined;
}

/** Whether the archive has a timeline. */
export type ArchiveFinding = "unknown" | "empty" | "used";

export interface Application {
  /** The member whose data it has. */
  readonly memberId?: string | undefined;
  /** It becomes a new member only if the cluster has fewer members than this. */
  readonly limit?: number | undefined;
  /** It has waited long enough to take the name of a member that is down at another address. */
  readonly mayReplace: boolean;
  /** --replica */
  readonly asReplica?: boolean | undefined;
}

export interface JoinRequest {
  /** Commands have none. */
  readonly from?: Presence | undefined;
  /** Asks the receiver to call the sender back, and to grant the application in that reply. So a recorded request is useless. */
  readonly applies?: boolean;
  readonly force?: ForceRequest;
  readonly voters?: VotersOrder;
}

/** Asks the leader for one step towards these voters. The other fields repeat its presence, so a recorded order is useless. */
export interface VotersOrder {
  readonly processId: string;
  readonly orders: number;
  readonly names: readonly string[];
}

/** Asks this process to continue alone, if its log still ends there. */
export interface ForceRequest extends ForceOrder {
  readonly processId: string;
  readonly lastIndex: number;
}

export interface Verdict {
  /** The record of the applicant. */
  readonly recordId?: string;
  /** Why the request was not granted. */
  readonly refusal?: string;
  /** For a VotersOrder: what the leader has done, whether nothing was left to do, and whether the refusal will stay. */
  readonly step?: string;
  readonly isComplete?: boolean;
  readonly isFinal?: boolean;
}

export type JoinReply = Verdict & { readonly from: Presence };

/** Why a URL has given no reply. It is a class, so that no JSON of a peer can pass for it. */
export class NoReply {
  /** `silent`: no process has responded. `withdrawn`: the member there has withdrawn. `unusable`: any other failure. */
  readonly kind: "silent" | "withdrawn" | "unusable";
  /** For the operator. It continues a sentence that begins with the URL. */
  readonly text: string;
  /** The machine has accepted the connection. */
  readonly isConnected: boolean;

  constructor(kind: NoReply["kind"], text: string, isConnected = kind !== "silent") {
    this.isConnected = isConnected;
    this.kind = kind;
    this.text = text;
  }
}

export type Answer = Presence | NoReply;
/** By the URL that was asked. */
export type Answers = ReadonlyMap<string, Answer>;

export const isPresence = (answer: Answer | undefined): answer is Presence =>
  answer !== undefined && !(answer instanceof NoReply);
export const isSilent = (answer: Answer | undefined): boolean => answer instanceof NoReply && answer.kind === "silent";

/** What one round of questions has shown. */
export interface JoinSurvey {
  readonly own: Presence;
  /** From all initial members, and from all members of which this process has heard. */
  readonly answers: Answers;
  /** Running members had the time to call this process before the round began. */
  readonly hasListened: boolean;
  /** The member record that a join handler has given to this process. */
  readonly granted: { readonly ids: WalMetadata; readonly historyId: string | undefined } | undefined;
}

export const idOf = (hex: string): bigint => BigInt(`0x${hex}`);

const MAX_RECORD_URLS = 16;
const MAX_URL_LENGTH = 300;

/** `member add` accepts more and longer URLs than fit into a message. */
export function shortened(view: View): View {
  const urlsOf = ({ urls }: MemberRecord) =>
    urls.filter(({ length }) => length <= MAX_URL_LENGTH).slice(0, MAX_RECORD_URLS);
  return { ...view, records: view.records.map((record) => ({ ...record, urls: urlsOf(record) })) };
}

const id = v.pipe(v.string(), v.regex(/^[0-9a-f]{1,16}$/));
const url = v.pipe(
  v.string(),
  v.check((text) => parseAddress(text) !== undefined),
);

const presence = objectOf<Presence>({
  processId: v.string(),
  name: v.string(),
  urls: listOf(url),
  founders: listOf(url),
  phase: v.string(),
  heardOf: v.optional(listOf(v.string())),
  archive: v.optional(v.string()),
  archived: v.optional(v.string()),
  orders: v.optional(count),
  hasReplicaFlag: v.optional(v.boolean()),
  view: v.optional(
    objectOf<View>({
      clusterId: id,
      historyId: v.optional(id),
      memberId: id,
      leaderId: v.optional(id),
      // `member add` accepts URLs that cannot be dialled.
      records: listOf(
        objectOf<MemberRecord>({
          id,
          name: v.string(),
          urls: listOf(v.string()),
          role: v.string(),
          roleChanges: v.optional(count),
          isExtra: v.optional(v.boolean()),
        }),
      ),
      surplus: listOf(id),
      lastTerm: count,
      lastIndex: count,
      revision: v.optional(count),
      commitIndex: v.optional(count),
      appliedIndex: v.optional(count),
      hasAuth: v.optional(v.boolean()),
      hasAlarm: v.optional(v.boolean()),
      lagMs: v.optional(count),
      isCorrupt: v.optional(v.boolean()),
      promotion: v.optional(v.custom((value) => asTimeline(value) !== undefined)),
    }),
  ),
  application: v.optional(
    objectOf<Application>({
      memberId: v.optional(id),
      limit: v.optional(count),
      mayReplace: v.boolean(),
      asReplica: v.optional(v.boolean()),
    }),
  ),
});

export const joinRequestSchema = objectOf<JoinRequest>({
  from: v.optional(presence),
  applies: v.optional(v.boolean()),
  voters: v.optional(objectOf<VotersOrder>({ processId: v.string(), orders: count, names: listOf(v.string()) })),
  force: v.optional(
    objectOf<ForceRequest>({
      processId: v.string(),
      lastIndex: count,
      keepsRevision: v.optional(v.boolean()),
      keepsRoles: v.optional(v.boolean()),
      archived: v.optional(timelinePointSchema),
      knownRevision: v.optional(count),
      answering: v.optional(listOf(v.string())),
    }),
  ),
});

export const joinReplySchema = objectOf<JoinReply>({
  from: presence,
  recordId: v.optional(id),
  refusal: v.optional(v.string()),
  step: v.optional(v.string()),
  isComplete: v.optional(v.boolean()),
  isFinal: v.optional(v.boolean()),
});
