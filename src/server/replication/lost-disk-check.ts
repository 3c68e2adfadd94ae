import type { Entry, NodeId } from "../../../raft/types.ts";
import { hasRun, type MemberRecord } from "../../../storage/stored-json.ts";
import { hexId } from "../../api/ids.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { forDistance } from "../../platform/network/distance.ts";
import { parseMembersResponse } from "../datadir/start/join.ts";
import { ask, type Question, whyUnanswered } from "../peer/question.ts";
import type { PeerTransport } from "../peer/transport.ts";
import { isKeyValueEntry, requestOf } from "../state/entry.ts";
import type { Scope } from "./scope.ts";

export interface LostDiskCheckDeps {
  readonly scope: Scope;
  readonly log: Logger;
  /** A request is repeated after this time, so that its loss does not delay an election for longer. */
  readonly electionMs: number;
  readonly transport: Pick<PeerTransport, "request">;
  /** Whether the log contains only the first entries of the cluster, which add its first members. */
  readonly isBootstrapping: boolean;
  /** The other first members of the cluster. Empty unless `isBootstrapping` is true. */
  readonly peers: readonly NodeId[];
  /** Throws if this list of members shows that this member has run before. */
  readonly check: (members: readonly MemberRecord[]) => void;
  readonly onRefused: (reason: unknown) => void;
}

/**
 * Adds the client URLs that members announced in entries which this member has not applied yet. After a restart,
 * another member may ask for the list before they are applied. Returns undefined if a member without client URLs may
 * have announced itself in an entry that this member no longer has (`unapplied` in raft/raft.ts), or if a member that has
 * announced itself is not in the list yet. The asker would take either for a member that has never run.
 */
export function withAnnounced(
  members: readonly MemberRecord[],
  announcements: () => readonly Entry[] | undefined,
): readonly MemberRecord[] | undefined {
  if (members.length > 0 && members.every(hasRun)) return members;
  const entries = announcements();
  if (entries === undefined) return undefined;
  const announced = new Map<bigint, readonly string[]>();
  for (const entry of entries) {
    const set = announcementIn(entry);
    if (set !== undefined) announced.set(set.memberID, set.memberAttributes?.clientUrls ?? []);
  }
  if ([...announced.keys()].some((id) => !members.some((member) => member.id === id))) return undefined;
  return members.map((member) => (hasRun(member) ? member : { ...member, clientURLs: announced.get(member.id) ?? [] }));
}

/** Raft marks these entries, so that `unappliedMarked` returns the announcements for `withAnnounced`. */
export function isAnnouncement(entry: Entry): boolean {
  return announcementIn(entry) !== undefined;
}

function announcementIn(entry: Entry) {
  return isKeyValueEntry(entry) ? undefined : requestOf(entry).clusterMemberAttrSet;
}

export const MEMBERS: Question<readonly MemberRecord[]> = {
  method: "GET",
  path: "/members",
  timeoutMs: (electionMs) => electionMs,
  read: (response) => parseMembersResponse(response).members,
};

const ASK_AGAIN_MS = 250;
/** After a failure, a second series of requests may take this long each, because a call to a distant peer takes several round trips. */
const PATIENT_MS = 5_000;

/**
 * Detects whether this member has run before and lost its disk, with its votes and acknowledged entries. Its log then
 * contains only the first entries of the cluster, like that of a new member. The other members know, but may be down
 * when this member starts. Without further protection, acknowledged writes could be lost:
 * 1. Members A and C acknowledge a write. B lags behind.
 * 2. C goes down, and A loses its disk.
 * 3. A and B start at the same moment. A votes for B, which does not have the write.
 *
 * Therefore this member ignores the messages of a peer until that peer has answered that it does not know this member
 * from before. Lost messages are harmless, and a peer without this knowledge has no vote or entry that depends on it.
 * If such peers are a majority with this member, nothing distinguishes that from a first start (docs/design.md).
 *
 * The check ends when this member is about to announce its client URLs. From then on, the others may know them from
 * this incarnation. By then the member has applied all entries that were committed before, which would have shown a former one.
 */
export class LostDiskCheck {
  readonly #deps: LostDiskCheckDeps;
  readonly #unanswered: Set<NodeId>;
  readonly #askedPatiently = new Set<NodeId>();
  readonly #scope: Scope;

  constructor(deps: LostDiskCheckDeps) {
    this.#deps = deps;
    this.#unanswered = new Set(deps.peers);
    this.#scope = deps.scope.child();
  }

  start(): void {
    for (const id of [...this.#unanswered]) void this.#ask(id, false);
  }

  /** Whether this member accepts messages of the peer. */
  admits(from: NodeId): boolean {
    return !this.#unanswered.has(from);
  }

  /** `members` are the applied ones. Returns false, and calls `onRefused`, if this member has run before. */
  mayAnnounce(members: readonly MemberRecord[]): boolean {
    this.#scope.end();
    this.#unanswered.clear();
    return !this.#deps.isBootstrapping || this.#isNew(members);
  }

  #isNew(members: readonly MemberRecord[]): boolean {
    try {
      this.#deps.check(members);
      return true;
    } catch (error) {
      this.#deps.onRefused(error);
      return false;
    }
  }

  async #ask(id: NodeId, isPatient: boolean): Promise<void> {
    if (this.admits(id)) return;
    const { log, onRefused, electionMs } = this.#deps;
    const timeoutMs = isPatient ? forDistance(PATIENT_MS, electionMs) : undefined;
    const outcome = await ask(this.#deps, id, MEMBERS, { timeoutMs }).catch(onRefused);
    if (outcome === undefined) return;
    if (outcome.kind !== "answered") {
      // For example, the peer is down or still starting.
      log.debug({ "peer-id": hexId(id), error: whyUnanswered(outcome) }, "could not ask a peer for its members");
      this.#scope.after(ASK_AGAIN_MS, () => void this.#ask(id, isPatient));
      if (!this.#askedPatiently.has(id)) this.#scope.after(ASK_AGAIN_MS, () => void this.#ask(id, true));
      this.#askedPatiently.add(id);
      return;
    }
    if (this.#scope.hasEnded || this.admits(id)) return;
    if (this.#isNew(outcome.answer)) this.#unanswered.delete(id);
    else this.#scope.end();
  }
}
