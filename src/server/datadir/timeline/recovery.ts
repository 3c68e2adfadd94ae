/**
 * What a member that continues alone records about that recovery. An operator may run the same command on every machine. The members
 * then recognize each other by this record, and only one continues (src/server/lifecycle/decisions/which-sibling-continues.ts).
 */
import * as v from "valibot";
import { count, listOf, objectOf } from "../../../platform/schemas.ts";
import { isTimelineId } from "../../peer/timeline-claim.ts";

/** The timeline file has room for this many sources and peers. */
const MOST = 6;
/** The same for the bytes of all peer URLs, because a host name can be long. */
const MOST_URL_BYTES = 450;

export interface Recovery {
  /** The ids of the file and of the timelines that the data comes from or replaces, the latest first. */
  readonly sources: readonly string[];
  /** The peer URLs of the members that belong together, beside those in the settings of each start. */
  readonly peers: readonly string[];
  /** The first start waits until this many of those members answer, including the member itself. */
  readonly quorum?: number | undefined;
  /** The revision of the recovered data before its raise. */
  readonly formerRevision: number;
  /** The state before the first write of a client. */
  readonly revision: number;
  readonly authRevision: number;
}

/** The part that is known before the data has been read. */
export type Kinship = Pick<Recovery, "sources" | "peers" | "quorum">;

export const recoverySchema = objectOf<Recovery>({
  sources: listOf(v.custom(isTimelineId), MOST),
  peers: listOf(v.string(), MOST),
  quorum: v.optional(count),
  formerRevision: count,
  revision: count,
  authRevision: count,
});

/** Data that comes from etcd may have no timeline id yet, and is then known by the hexadecimal id of its cluster. */
export const sourceIdOf = (timeline: { readonly id: string } | undefined, clusterId: string): string =>
  timeline?.id ?? clusterId.padStart(16, "0");

interface State {
  readonly mvcc: { readonly currentRevision: number };
  readonly auth: { readonly revision: number };
}

/** `state` has its raised revision. */
export function recoveryOf({ sources, peers, quorum }: Kinship, formerRevision: number, state: State): Recovery {
  const fitting = (items: readonly string[]): string[] => [...new Set(items)].slice(0, MOST);
  const urls = fitting(peers);
  while (Buffer.byteLength(JSON.stringify(urls)) > MOST_URL_BYTES) urls.pop();
  return {
    sources: fitting(sources),
    peers: urls,
    quorum,
    formerRevision,
    revision: state.mvcc.currentRevision,
    authRevision: state.auth.revision,
  };
}

/** Whether a key, a user or a role has changed since the recovery. */
export function hasWrites({ revision, authRevision }: Recovery, { mvcc, auth }: State): boolean {
  return mvcc.currentRevision > revision || auth.revision > authRevision;
}
