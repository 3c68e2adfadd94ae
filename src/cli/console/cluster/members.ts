import { rpcs } from "../../../../proto/generated/services.ts";
import { isSecureUrl } from "../../../platform/address.ts";
import { needsLogin } from "../../doctor/look.ts";
import { type Survey, Surveyor } from "../../doctor/survey.ts";
import { isRequestError } from "../../etcdctl/failure.ts";
import type { Session } from "../../etcdctl/session.ts";
import type { OpenCluster } from "../open-cluster.ts";
import { Refusal } from "../route.ts";
import { NEEDS_ROOT } from "./failures.ts";
import { type AlarmState, type ClusterState, type MemberState, nameOf } from "./state.ts";

/** A member that is only busy should not count as down. */
const ANSWER_MS = 4_000;

/** Reads the members of a cluster, and connects to single ones. */
export class Members {
  readonly surveyor: Surveyor;
  readonly #session: Session;
  #wasRoot = false;

  constructor({ session }: OpenCluster) {
    this.#session = session;
    this.surveyor = new Surveyor(session, { timeoutMs: ANSWER_MS });
  }

  async state(signal: AbortSignal): Promise<ClusterState> {
    return stateOf(await this.surveyor.survey(signal));
  }

  /** The connection ends with the signal. A survey cannot lend its own, which it closes when a member is slow. */
  async connect(member: MemberState, signal: AbortSignal): ReturnType<Session["openMember"]> {
    const session = this.#session;
    const { address } = member;
    if (address === undefined) throw new Refusal(`${nameOf(member)} does not answer. Check the Health page.`);
    const given = await Promise.all((await session.addresses).map((each) => session.reach(each)));
    if (!isSecureUrl(address) && given.every(({ url, access }) => isSecureUrl(url) && access.user !== undefined)) {
      throw new Refusal(
        `${nameOf(member)} has no TLS at ${address}. Add that address to --endpoints to send your password there.`,
      );
    }
    const opened = await session.openMember(address);
    if (signal.aborted) opened.connection.close();
    signal.addEventListener("abort", () => opened.connection.close());
    return opened;
  }

  /** Refuses a user who is known not to be root. The members check each operation themselves. */
  async checkRoot({ members }: ClusterState, signal: AbortSignal): Promise<void> {
    const leader = members.find(({ isLeader }) => isLeader);
    if (this.#wasRoot || leader === undefined) return;
    const { connection, endpoint } = await this.connect(leader, signal);
    try {
      await connection.callAt(endpoint, rpcs.AuthRoleList, {}, { signal });
      this.#wasRoot = true;
    } catch (error) {
      if (!isRequestError(error)) throw error;
      if (needsLogin(error) || error.reason === "authFailed") throw new Refusal(NEEDS_ROOT);
    }
  }
}

function stateOf({ members }: Survey): ClusterState {
  const all = members.flatMap(({ vitals }) => vitals ?? []);
  const [newest] = all.toSorted((a, b) => b.applied - a.applied);
  // A former leader may not know of its successor yet.
  const [leader] = all.filter(({ isLeader }) => isLeader).sort((a, b) => b.term - a.term);
  const stateOfMember = ({
    id,
    name,
    isStarted,
    peerUrls,
    clientUrls,
    isLearner,
    address,
    vitals,
  }: Survey["members"][number]): MemberState => ({
    id,
    name: isStarted ? name : "",
    peerUrls,
    clientUrls,
    address,
    isLearner,
    isLeader: vitals !== undefined && vitals === leader,
    isReachable: address !== undefined || vitals !== undefined,
    isWorking: vitals?.hasLeader === true,
    program: vitals?.measured && (vitals.measured.quorate ? "quorate" : "etcd"),
    version: vitals?.measured?.quorate?.version ?? vitals?.version,
    applied: vitals?.applied,
    lag: vitals && newest && newest.applied - vitals.applied,
    size: vitals?.size,
    sizeInUse: vitals?.sizeInUse,
    quota: vitals?.quota,
  });
  const alarms = (newest?.alarms ?? []).flatMap(({ type, memberId = "0" }): AlarmState[] =>
    type === "NOSPACE" || type === "CORRUPT" ? [{ kind: type, member: memberId }] : [],
  );
  return {
    members: members.map(stateOfMember),
    alarms,
    revision: newest?.revision,
    compacted: newest?.measured?.compactRevision,
  };
}
