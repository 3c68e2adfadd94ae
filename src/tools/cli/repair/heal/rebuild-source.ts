import { rpcs } from "../../../../../proto/generated/services.ts";
import { messageOf } from "../../../../../storage/is-error.ts";
import { REBUILD_METADATA } from "../../../../api/rebuild-metadata.ts";
import { isStuck, requestErrorOf } from "../../../../client/request-error.ts";
import { loginAdvice } from "../../connection/cluster-access.ts";
import type { Access, Session } from "../../connection/session.ts";
import type { ChosenSource } from "./operator.ts";

/** Returns the member at this address as a source for `heal --endpoints`. It connects with its first call. */
export async function openSource(
  session: Session,
  address: string,
  access: Access,
  warn: (text: string) => void,
): Promise<ChosenSource> {
  let { connection, endpoint } = await session.openMember(address, access);
  const status = () => connection.callAt(endpoint, rpcs.MaintenanceStatus, {});

  /** A login needs a leader. ETCDCTL_USER must not prevent a repair for which a certificate is enough. */
  const retryWithoutLogin = async (error: unknown) => {
    if (access.user === undefined || !isStuck(requestErrorOf(error))) throw error;
    warn(`${address} has no leader, so no user can log in; trying without a login`);
    ({ connection, endpoint } = await session.openMember(address, { ...access, user: undefined }));
    return await status();
  };

  return {
    endpoint: address,

    async identify() {
      const { header } = await status().catch(retryWithoutLogin).catch(adviseLogin);
      if (header === undefined) throw new Error("it does not say who it is");
      return header;
    },

    async peerUrls() {
      const { header, members } = await connection.callAt(endpoint, rpcs.ClusterMemberList, {}).catch(adviseLogin);
      return members.find(({ ID }) => ID === header?.memberId)?.peerURLs ?? [];
    },

    /** A request for the list of alarms goes through the log, also in etcd. */
    async commit() {
      await connection.callAt(endpoint, rpcs.MaintenanceAlarm, {}).catch(adviseLogin);
      return (await status()).raftAppliedIndex;
    },

    async *fetch(timeline) {
      const { credentials } = await connection.ready();
      const metadata = { ...credentials.anyMember, [REBUILD_METADATA]: timeline ?? "unknown" };
      const call = endpoint.open(rpcs.MaintenanceSnapshot, { metadata });
      call.end(rpcs.MaintenanceSnapshot.request.create({}));
      try {
        for await (const { blob } of call) yield blob;
      } catch (error) {
        adviseLogin(requestErrorOf(error));
      }
    },
  };
}

function adviseLogin(error: unknown): never {
  const message = messageOf(error);
  throw new Error(message + loginAdvice(message), { cause: error });
}
