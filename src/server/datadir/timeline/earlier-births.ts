/** Reads what releases up to 0.8.0 have recorded about a recovery. Only a failover has a word, which is in its field `supersedes`. */
import * as v from "valibot";
import { count, listOf } from "../../../platform/schemas.ts";
import type { Birth } from "./birth.ts";
import type { Split } from "./split.ts";

const recoverySchema = v.object({
  sources: listOf(v.string()),
  peers: listOf(v.string()),
  /** Set if the restore has named several members. */
  quorum: v.optional(count),
  formerRevision: count,
  revision: count,
});

/** `recovery` is the field of 0.8.0. Data that has not begun replaces the members that its restore has named, or those of its settings. */
export function birthOfRecovery(recovery: unknown, hasBegun: boolean): Birth | undefined {
  if (!v.is(recoverySchema, recovery)) return undefined;
  const { sources, peers, quorum, formerRevision, revision } = recovery;
  const common = { source: sources[0], formerRevision, revision };
  const replaces = peers.map((url) => ({ name: "", urls: [url] }));
  // Only the defaults of etcdutl have recorded no peer.
  if (!hasBegun) return { ...common, replaces: quorum === undefined ? [] : replaces, isAlone: peers.length === 0 };
  return { ...common, replaces, needs: 0, isConverted: true };
}

/** A failover that has kept its revision has no split. */
export function birthOfFailover([source]: readonly string[], split: Split | undefined): Birth {
  const { revision: formerRevision = 0, raisedTo: revision = 0 } = split ?? {};
  return { source, replaces: [], needs: 0, formerRevision, revision, isConverted: true };
}
