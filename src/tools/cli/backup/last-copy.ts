/** Chooses the source of a backup when members have lost their data directories. */
import { rpcs } from "../../../../proto/generated/services.ts";
import { DATA_LOST } from "../../../api/data-lost.ts";
import { hexId } from "../../../api/ids.ts";
import { encodeRequest } from "../../../client/endpoint.ts";
import { requestErrorOf } from "../../../client/request-error.ts";
import { wallNow } from "../../../platform/timers.ts";
import { mayExchange } from "../../../server/peer/timeline-claim.ts";
import { metricsOf, timelineIn } from "../connection/metrics.ts";
import type { Session } from "../connection/session.ts";
import { CommandFailure, Exit, isRequestError, requestMessage } from "../failure.ts";
import { statusWithTimeline } from "./member-state.ts";

/** Each backup waits this long for an endpoint that is silent. */
const PROBE_MS = 2_000;

/** A member that has lost its directory refuses this read at once, also without a login. */
export async function hasLostData(session: Session, address: string): Promise<boolean> {
  const { connection, endpoint } = await session.openMember(address);
  try {
    const request = encodeRequest(rpcs.KVRange, { key: "\0", countOnly: true });
    await endpoint.call(rpcs.KVRange, request, { metadata: {}, deadline: wallNow() + PROBE_MS });
    return false;
  } catch (error) {
    return requestErrorOf(error).message === DATA_LOST.message;
  } finally {
    connection.close();
  }
}

export type Copy = Awaited<ReturnType<typeof ask>>;

/** Asks all endpoints. `isForeign` marks those that are known to have another timeline than the members at `lost`. */
export async function compareCopies(session: Session, lost: readonly string[]): Promise<Copy[]> {
  const copies = await Promise.all((await session.addresses).map((address) => ask(session, address)));
  const withdrawn = copies.filter(({ address }) => lost.includes(address));
  for (const copy of copies) copy.isForeign = withdrawn.some((other) => differ(copy, other));
  if (withdrawn.some(({ isForeign }) => isForeign)) {
    throw new CommandFailure(
      Exit.failed,
      `${lost.join(", ")} have lost their data directories, and have different timelines`,
      "Do not stop them. Save a backup of each one, with only its address in --endpoints.",
    );
  }
  return copies;
}

function differ({ timeline, state }: Copy, lost: Copy): boolean {
  if (!mayExchange(timeline, lost.timeline)) return true;
  return state !== undefined && lost.state !== undefined && state.clusterId !== lost.state.clusterId;
}

/**
 * A member applies a write before it acknowledges it. So the member of a timeline that has applied the most has all acknowledged
 * writes, and comes first. `mayBeAhead` names the members that have applied more, or could not be compared.
 */
export function lastCopies(copies: readonly Copy[]) {
  return copies
    .flatMap(({ address, state, isForeign }) => (state === undefined || isForeign ? [] : [{ address, ...state }]))
    .sort((a, b) => b.applied - a.applied)
    .map((source) => {
      const hasNoMore = (id: bigint): boolean =>
        copies.some(({ state, isForeign }) => state?.memberId === id && (isForeign || state.applied <= source.applied));
      const mayBeAhead = source.members.filter(({ ID }) => !hasNoMore(ID)).map(({ ID, name }) => name || hexId(ID));
      return { ...source, mayBeAhead };
    });
}

async function ask(session: Session, address: string) {
  const [timeline, answer] = await Promise.all([
    // A client URL need not serve metrics. The timeline is then unknown, like that of etcd.
    metricsOf(session, address, session.timeoutMs).then(timelineIn, () => undefined),
    stateAt(session, address),
  ]);
  return { address, timeline, isForeign: false, ...answer };
}

async function stateAt(session: Session, address: string) {
  try {
    const connection = await session.connect([address]);
    const kind = { isRepeatable: true, needsNoLeader: true };
    const { header, raftAppliedIndex: applied, timeline } = await statusWithTimeline(connection);
    const { members } = await connection.call(rpcs.ClusterMemberList, {}, kind);
    const { clusterId = 0n, memberId = 0n, revision = 0 } = header ?? {};
    return { state: { connection, clusterId: hexId(clusterId), timeline, memberId, revision, applied, members } };
  } catch (error) {
    if (!isRequestError(error) && !(error instanceof CommandFailure)) throw error;
    return { failure: requestMessage(error) };
  }
}
