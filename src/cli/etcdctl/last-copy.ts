/** Chooses the source of a backup when members have lost their data directories, and the others have no majority. */
import { rpcs } from "../../../proto/generated/services.ts";
import { DATA_LOST } from "../../api/data-lost.ts";
import { hexId } from "../../api/ids.ts";
import type { Connection } from "../../connect/connection.ts";
import { RequestError } from "../../connect/request-error.ts";
import { CommandFailure, isRequestError } from "./failure.ts";
import type { Session } from "./session.ts";

/**
 * A member applies a write before it acknowledges it. So the member that has applied the most has all acknowledged writes.
 * Returns undefined if no member answers, or several clusters do. `unasked` names the members that could not be compared.
 */
export async function lastCopy(session: Session) {
  const answers = (await Promise.all((await session.addresses).map((address) => ask(session, address)))).flat();
  const [newest] = answers.sort((a, b) => b.status.raftAppliedIndex - a.status.raftAppliedIndex);
  if (newest === undefined) return undefined;
  const { address, connection, status, members } = newest;
  const { clusterId = 0n, revision = 0 } = status.header ?? {};
  if (answers.some((other) => other.status.header?.clusterId !== clusterId)) return undefined;
  const asked = new Set(answers.map((answer) => answer.status.header?.memberId));
  const unasked = members.filter(({ ID }) => !asked.has(ID)).map(({ ID, name }) => name || hexId(ID));
  return { address, connection, clusterId: hexId(clusterId), revision, unasked };
}

/** Ends a request that would be repeated until its timeout, because the member has lost its directory. */
export function whenLost(connection: Connection): AbortSignal {
  const lost = new AbortController();
  connection.call(rpcs.MaintenanceStatus, {}, { needsNoLeader: true }).then(
    ({ errors }) =>
      errors.includes(DATA_LOST.message) && lost.abort(new RequestError("Unavailable", DATA_LOST.message)),
    // That request reports why the member does not answer.
    () => undefined,
  );
  return lost.signal;
}

async function ask(session: Session, address: string) {
  try {
    const connection = await session.connect([address]);
    const kind = { isRepeatable: true, needsNoLeader: true };
    const status = await connection.call(rpcs.MaintenanceStatus, {}, kind);
    const { members } = await connection.call(rpcs.ClusterMemberList, {}, kind);
    return [{ address, connection, status, members }];
  } catch (error) {
    if (!isRequestError(error) && !(error instanceof CommandFailure)) throw error;
    return [];
  }
}
