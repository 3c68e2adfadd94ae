/** Reads the disk of a member, and says what it has. decide.ts says what follows from that. */
import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import type { MemberRecord } from "../../../storage/stored-json.ts";
import type { WalMetadata } from "../../../storage/wal/wal.ts";
import type { Config } from "../../config/config.ts";
import { confStateOf } from "../../datadir/etcd/adopted-cluster.ts";
import { findEtcdData } from "../../datadir/etcd/etcd-data.ts";
import { hasMark, MARKS } from "../../datadir/files/markers.ts";
import { isDamage } from "../../datadir/repair/damaged-data.ts";
import { type MemberData, release } from "../../datadir/start/member-data.ts";
import { membersAfter } from "../../datadir/start/members-ahead.ts";
import type { LoopDeps } from "./host.ts";

/** What the data says about its member, as far as it can be read. */
export interface Identity {
  readonly ids?: WalMetadata | undefined;
  readonly historyId?: string | undefined;
  readonly members?: readonly MemberRecord[];
  /** The member has run, but its data is older than history ids. */
  readonly isUnnamed?: boolean;
}

export interface Intact extends Identity {
  readonly kind: "intact";
  readonly ids: WalMetadata;
  readonly members: readonly MemberRecord[];
  readonly isOnlyVoter: boolean;
  /** The learners at the end of the log, and its voters together with all removed members. */
  readonly learnerIds: readonly bigint[];
  readonly voterIds: readonly bigint[];
}

export interface Damaged extends Identity {
  readonly kind: "damaged";
  readonly cause: string;
  /** The number of directories `damaged-N`. */
  readonly formerCopies: number;
  /** A repair was tried. Some damage of a log needs no other member. */
  readonly isTried: boolean;
}

export type Finding =
  | Intact
  | Damaged
  | (Identity & { readonly kind: "empty" })
  /** The data of an etcd, which this member may adopt. */
  | (Identity & { readonly kind: "etcd" })
  /** Only an incarnation finds this. `wasRunning` is false if the removal happened before its start. */
  | (Identity & { readonly kind: "removed"; readonly wasRunning: boolean });

/** Intact data stays open, so that it is read only once. */
export interface Inspection {
  readonly finding: Finding;
  readonly data?: MemberData;
}

export interface InspectDeps extends LoopDeps {
  /** Resolves with undefined if there is no data. */
  readonly open: () => Promise<MemberData | undefined>;
  /** The loop has decided that `open` creates or adopts the data. */
  readonly creates: boolean;
  /** Reads what is left of damaged data. Undefined if the member must not heal. */
  readonly salvage: ((cause: string) => Promise<Inspection>) | undefined;
}

/** Rejects if the member can neither run with its data nor heal it. The error says what to do. */
export async function inspect({ config, disk, open, creates, salvage }: InspectDeps): Promise<Inspection> {
  if (!creates && config.adoptEtcd && (await findEtcdData(disk, config))?.database)
    return { finding: { kind: "etcd" } };
  for (const mark of [MARKS.lostEntries, MARKS.damagedLog]) {
    if (salvage && (await hasMark(disk, config, mark))) {
      return await salvage("it found its data damaged or incomplete while it ran");
    }
  }
  let data: MemberData | undefined;
  try {
    data = await open();
  } catch (error) {
    if (salvage && isDamage(error)) return await salvage(error.message);
    throw error;
  }
  if (!(salvage && data && isNamedCorrupt(data))) return inspectionOf(config, data);
  await release(data);
  return await salvage("the alarm CORRUPT names it");
}

function inspectionOf({ maxLearners }: Config, data: MemberData | undefined): Inspection {
  if (data === undefined) return { finding: { kind: "empty" } };
  const members = data.ahead.cluster.members();
  const latest = membersAfter(data.machine.cluster, data.restored.entries, maxLearners);
  const { voters, learners } = confStateOf(latest.members());
  const finding: Intact = {
    kind: "intact",
    ids: data.wal.metadata,
    historyId: data.history.history?.id,
    members,
    isOnlyVoter: confStateOf(members).voters.join() === String(data.memberId),
    learnerIds: learners,
    voterIds: [...voters, ...latest.removed()],
  };
  return { finding, data };
}

export function isNamedCorrupt({ machine, memberId }: MemberData): boolean {
  return machine.alarms.list(AlarmType.CORRUPT).some(({ memberID }) => memberID === memberId);
}
