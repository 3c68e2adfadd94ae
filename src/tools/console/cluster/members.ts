import { rpcs } from "../../../../proto/generated/services.ts";
import { pause } from "../../../platform/abortable.ts";
import { isSecureUrl } from "../../../platform/network/address.ts";
import type { Session } from "../../cli/connection/session.ts";
import { isRequestError, messageOf } from "../../cli/failure.ts";
import { needsLogin } from "../../doctor/look.ts";
import { commonSetup, configuredQuotaOf } from "../../doctor/setup.ts";
import { type Survey, type SurveyedMember, Surveyor } from "../../doctor/survey.ts";
import type { OpenCluster } from "../open-cluster.ts";
import { Refusal } from "../route.ts";
import { NEEDS_ROOT } from "./failures.ts";
import { Rates, SAMPLE_EVERY_MS } from "./rates.ts";
import { type AlarmState, type ClusterState, type MemberState, nameOf } from "./state.ts";

/** A member that is only busy should not count as down. */
const ANSWER_MS = 4_000;

/** The first samples come sooner, so that a new page has something to show. */
const QUICK = { samples: 30, everyMs: 1_000 };

/** Reads the members of a cluster, samples their metrics until the cluster is closed, and connects to single members. */
export class Members {
  readonly rates = new Rates(Date.now());
  readonly #surveyor: Surveyor;
  readonly #session: Session;
  #wasRoot = false;

  constructor({ session, closed }: OpenCluster) {
    this.#session = session;
    this.#surveyor = new Surveyor(session, { timeoutMs: ANSWER_MS });
    void this.#sample(closed);
  }

  async #sample(closed: AbortSignal): Promise<void> {
    for (let count = 0; !closed.aborted; count++) {
      try {
        await pause(count === 0 ? 0 : count < QUICK.samples ? QUICK.everyMs : SAMPLE_EVERY_MS, closed);
        this.rates.add(await this.#surveyor.survey(closed));
      } catch (error) {
        this.rates.note(Date.now(), `The metrics could not be read: ${messageOf(error)}`);
      }
    }
  }

  async state(signal: AbortSignal): Promise<ClusterState> {
    return stateOf(await this.#surveyor.survey(signal));
  }

  /** The connection ends with the signal. The surveyor's connections are not used, because it closes those of slow members. */
  async connect(member: MemberState, signal: AbortSignal): ReturnType<Session["openMember"]> {
    const session = this.#session;
    const { address } = member;
    if (address === undefined) throw new Refusal(`${nameOf(member)} does not answer. Check the Health page.`);
    const given = await Promise.all((await session.addresses).map((each) => session.reach(each)));
    if (!isSecureUrl(address) && given.every(({ url, access }) => isSecureUrl(url) && access.user !== undefined)) {
      throw new Refusal(
        `${nameOf(member)} has no TLS at ${address}. To send your password there, start the console again with that address in --endpoints.`,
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

  /** Refuses unless a member without a leader serves the user. A login with a password needs a leader. */
  async checkAccessWithoutLeader(member: MemberState, signal: AbortSignal): Promise<void> {
    const { connection, endpoint } = await this.connect(member, signal);
    const request = { key: "\0", serializable: true, countOnly: true };
    try {
      await connection.callAt(endpoint, rpcs.KVRange, request, { signal, timeoutMs: ANSWER_MS });
    } catch (error) {
      if (!isRequestError(error)) throw error;
      throw new Refusal(
        `${nameOf(member)} has no leader, so no login with a password works. Restore the quorum, or start quorate console with the client certificate of root and without --user. (${error.message})`,
      );
    }
  }
}

/** A member without a leader may lack entries that only the silent members have. */
function lagOf({ applied, hasLeader }: NonNullable<SurveyedMember["vitals"]>, newest: number): number | undefined {
  return hasLeader || applied < newest ? newest - applied : undefined;
}

function stateOf({ members }: Survey): ClusterState {
  const all = members.flatMap(({ vitals }) => vitals ?? []);
  const [newest] = all.toSorted((a, b) => b.applied - a.applied);
  // A former leader may not know of its successor yet.
  const [leader] = all.filter(({ isLeader }) => isLeader).sort((a, b) => b.term - a.term);
  const stateOfMember = ({ isStarted, address, vitals, ...member }: SurveyedMember): MemberState => ({
    id: member.id,
    name: isStarted ? member.name : "",
    peerUrls: member.peerUrls,
    clientUrls: member.clientUrls,
    address,
    role: member.role,
    isSuperseded: member.isSuperseded === true,
    priority: member.priority,
    lagMs: member.lagMs,
    isLeader: vitals !== undefined && vitals === leader,
    isReachable: address !== undefined || vitals !== undefined,
    isWorking: vitals?.hasLeader === true,
    program: vitals?.measured && (vitals.measured.quorate ? "quorate" : "etcd"),
    version: vitals?.measured?.quorate?.version ?? vitals?.version,
    applied: vitals?.applied,
    lag: vitals && newest && lagOf(vitals, newest.applied),
    size: vitals?.size,
    sizeInUse: vitals?.sizeInUse,
    quota: vitals?.quota,
    configuredQuota: configuredQuotaOf({ isStarted, address, vitals, ...member }),
  });
  // The alarm of a replica is only in its own status.
  const replicas = members.filter(({ role }) => role === "replica");
  const active = [
    ...(newest?.alarms ?? []).filter(({ memberId }) => !replicas.some(({ id }) => id === memberId)),
    ...replicas.flatMap(({ id, vitals }) => vitals?.alarms.filter(({ memberId }) => memberId === id) ?? []),
  ];
  const alarms = active.flatMap(({ type, memberId = "0" }): AlarmState[] =>
    type === "NOSPACE" || type === "CORRUPT" ? [{ kind: type, member: memberId }] : [],
  );
  return {
    members: members.map(stateOfMember),
    setup: commonSetup(members.filter(({ vitals }) => vitals !== undefined)),
    alarms,
    revision: newest?.revision,
    compacted: newest?.measured?.compactRevision,
  };
}
