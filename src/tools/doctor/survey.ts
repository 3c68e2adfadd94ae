/** Finds the members of a cluster and reads their state. Needs neither a majority nor a login. */

import type { Member } from "../../../proto/generated/etcdserverpb.ts";
import { type MemberRole, roleOf } from "../../../storage/member-role.ts";
import type { Condition } from "../../api/condition.ts";
import { SUPERSEDED } from "../../api/data-lost.ts";
import { hexId } from "../../api/ids.ts";
import { abortable } from "../../platform/abortable.ts";
import { formatUrl, isSamePlace, isSecureUrl, parseAddress } from "../../platform/network/address.ts";
import type { Metrics } from "../cli/connection/metrics.ts";
import type { Session } from "../cli/connection/session.ts";
import type { MemberUsage } from "../cli/usage/summary.ts";
import { type Failure, idIn, type Look, lookAt, readMetrics, type Target } from "./look.ts";
import type { RoleFigures } from "./roles.ts";
import { type Vitals, vitalsOf } from "./vitals.ts";

const TIMEOUT_MS = 2_000;
const PATIENT_MS = 8_000;
/** Limits the connections that a list of members can cause. */
const MAX_ADDRESSES = 64;

export interface SurveyOptions {
  /** The time that a member has for an answer. */
  readonly timeoutMs?: number;
  /** Further addresses with /metrics, in any order. */
  readonly metricsUrls?: readonly string[];
  /** Also asks the members what their clients use. */
  readonly readsUsage?: boolean;
  /** Also tries a linearizable read at each member. */
  readonly testsProgress?: boolean;
}

export interface SurveyedMember extends RoleFigures {
  /** In hexadecimal digits. */
  readonly id: string;
  /** The id, if the member has no name yet or the list cannot be read. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly role: MemberRole;
  /** Promoted replicas, or another recovered member, have continued without this member. */
  readonly isSuperseded?: boolean;
  /** False if the member was added, and has never joined. */
  readonly isStarted: boolean;
  /** The URL at which the member has answered. */
  readonly address: string | undefined;
  /** Why it has not answered at its client URL. */
  readonly failure: Failure | undefined;
  readonly metrics: Metrics | undefined;
  readonly vitals: Vitals | undefined;
}

export interface Survey {
  /** When it began, in ms since 1970. */
  readonly at: number;
  readonly clusterId: bigint | undefined;
  /** Sorted by name. */
  readonly members: readonly SurveyedMember[];
  /** False if no member has told the list of members. The members are then those that metrics mention. */
  readonly isListed: boolean;
  /** One for each address. Those of the user come first. */
  readonly looks: readonly Look[];
}

/** Keeps its connections and the last list of members between surveys. */
export class Surveyor {
  readonly #session: Session;
  readonly #options: SurveyOptions;
  readonly #connections = new Map<string, Promise<Target["member"]>>();
  #list: readonly Member[] | undefined;

  constructor(session: Session, options: SurveyOptions = {}) {
    this.#session = session;
    this.#options = options;
  }

  /** A member that does not answer is a result, not an error. `isPatient` extends the default timeout. */
  survey(signal?: AbortSignal, isPatient = false): Promise<Survey> {
    return abortable(this.#survey(this.#options.timeoutMs ?? (isPatient ? PATIENT_MS : TIMEOUT_MS)), signal);
  }

  close(): void {
    for (const url of this.#connections.keys()) this.#disconnect(url);
  }

  async #survey(timeoutMs: number): Promise<Survey> {
    const session = this.#session;
    const { metricsUrls = [], readsUsage = false, testsProgress = false } = this.#options;
    const reached = await Promise.all((await session.addresses).map((address) => session.reach(address)));
    const given = reached.map(({ url }) => url);
    const at = Date.now();
    const started = new Map<string, Promise<Look>>();
    const start = (url: string): void => {
      if (!started.has(url) && started.size < MAX_ADDRESSES) started.set(url, look(url));
    };
    const listedIds = new Set<string>();
    const isExpected = (id: string): boolean => listedIds.has(id);
    // The first list that arrives starts the others, so that the timeouts of all members run at the same time.
    const follow = (list: readonly Member[] = []): void => {
      for (const { ID } of list) listedIds.add(hexId(ID));
      for (const url of list.flatMap(({ clientURLs }) => clientURLs.flatMap(plainUrl))) {
        if (!given.some((own) => isSamePlace(own, url))) start(url);
      }
    };
    const look = async (url: string): Promise<Look> => {
      const member = this.#connections.get(url) ?? session.openMember(url);
      this.#connections.set(url, member);
      const maySendPassword = isSecureUrl(url) || !given.every(isSecureUrl);
      const isGiven = given.includes(url);
      const target = { url, isGiven, maySendPassword, isExpected, readsUsage, testsProgress, member: await member };
      const result = await lookAt(session, target, timeoutMs);
      // A new connection does not wait for the pauses of the old one, or of the kernel.
      if (result.failure !== undefined) this.#disconnect(url);
      if (isGiven) follow(result.list);
      return result;
    };
    for (const url of given) start(url);
    follow(this.#list);
    const further = Promise.all(metricsUrls.map((url) => readMetrics(session, url, timeoutMs)));
    await Promise.all([further, ...started.values()]);
    const looks = await Promise.all(started.values());
    for (const url of this.#connections.keys()) if (!started.has(url)) this.#disconnect(url);

    const clusterId = clusterOf(looks);
    const own = looks.filter(({ status }) => status === undefined || status.header?.clusterId === clusterId);
    // A former site may have applied more entries than its successor.
    const [newest] = own
      .filter(({ list }) => list !== undefined)
      .sort((a, b) => Number(isSuperseded(a)) - Number(isSuperseded(b)) || appliedAt(b) - appliedAt(a));
    this.#list = newest?.list ?? this.#list;
    const readings = [...own, ...(await further)];
    const conditions = readings.flatMap(({ condition }) => condition ?? []);
    const pages = readings.flatMap(({ metrics }) => metrics ?? []);
    const members = (this.#list ?? mentioned(own, pages)).map((member) =>
      this.#member(member, looks, own, pages, conditions),
    );
    members.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
    return { at, clusterId, members, isListed: this.#list !== undefined, looks };
  }

  /** Answers belong to the member whose id they have. Behind a load balancer, it differs from request to request. */
  #member(
    member: Member,
    looks: readonly Look[],
    own: readonly Look[],
    pages: readonly Metrics[],
    conditions: readonly Condition[],
  ): SurveyedMember {
    const id = hexId(member.ID);
    const isAdvertised = ({ url }: Look): boolean => member.clientURLs.some((client) => isSamePlace(client, url));
    const answers = own.filter((look) => look.failure === undefined && idAt(look) === id);
    const answer = answers.find(isAdvertised) ?? answers[0];
    const metrics = pages.find((page) => idIn(page) === id);
    const condition = conditions.find(({ memberId }) => memberId === id);
    const status = answer?.status;
    const lagSeconds = metrics?.get("quorate_replica_lag_seconds");
    const tried = looks.find(isAdvertised);
    const stranger = tried?.status === undefined ? undefined : own.includes(tried) ? "member" : "cluster";
    const other: Failure | undefined = stranger && {
      kind: "no-member",
      text: `another ${stranger} answers there`,
      isStranger: true,
    };
    return {
      id,
      name: member.name || id,
      peerUrls: member.peerURLs,
      clientUrls: member.clientURLs,
      role: roleOf(member),
      isSuperseded: isSuperseded({ status, metrics }),
      priority: metrics?.get("quorate_leader_priority"),
      lagMs: lagSeconds && Math.round(lagSeconds * 1_000),
      isStarted: this.#list === undefined || member.name !== "" || member.clientURLs.length > 0,
      address: answer?.url,
      failure: answer === undefined ? (tried?.failure ?? other) : undefined,
      metrics,
      vitals: (status ?? metrics) && {
        ...vitalsOf(status, metrics, answer?.health, condition),
        failsReads: answer?.failsReads,
      },
    };
  }

  #disconnect(url: string): void {
    // The survey that opened the connection reports an error in that.
    this.#connections.get(url)?.then(
      ({ connection }) => connection.close(),
      () => undefined,
    );
    this.#connections.delete(url);
  }
}

/** The survey must have been made with `readsUsage`. */
export function usageIn({ members, looks, clusterId }: Survey): MemberUsage[] {
  const reports = looks.flatMap(({ usage }) => (typeof usage === "object" ? usage : []));
  return members.map(({ id, name, address, failure }) => {
    const report = reports.find(
      ({ header }) => header && header.clusterId === clusterId && hexId(header.memberId) === id,
    );
    const answer = looks.find(({ url }) => url === address)?.usage;
    const reason = typeof answer === "string" ? answer : `it does not answer${failure ? ` (${failure.text})` : ""}`;
    return { member: name, usage: report ?? reason };
  });
}

/** A client URL is text of a user. Only its scheme, host and port are used. A Unix socket is on another machine, or given. */
function plainUrl(url: string): string[] {
  const address = parseAddress(url);
  return address?.kind === "tcp" ? [formatUrl(address)] : [];
}

/** The cluster of most of the user's addresses. A superseded cluster counts only if no other answers. */
function clusterOf(looks: readonly Look[]): bigint | undefined {
  const all = looks.filter(({ status }) => status !== undefined);
  const answers = all.every(isSuperseded) ? all : all.filter((look) => !isSuperseded(look));
  const given = answers.filter(({ isGiven }) => isGiven);
  const ids = (given.length > 0 ? given : answers).map(({ status }) => status?.header?.clusterId);
  const count = (id: bigint | undefined): number => ids.filter((other) => other === id).length;
  return ids.toSorted((a, b) => count(b) - count(a))[0];
}

export const isSuperseded = ({ status, metrics }: Pick<Look, "status" | "metrics">): boolean =>
  status?.errors.includes(SUPERSEDED.message) || metrics?.get("quorate_superseded") === 1;

const appliedAt = ({ status }: Look): number => status?.raftAppliedIndex ?? 0;

/** The id of the member that has answered. */
export const idAt = ({ status, metrics }: Look): string | undefined =>
  status?.header === undefined ? idIn(metrics) : hexId(status.header.memberId);

/** Returns the members that answer, and those that their metrics name. */
export function mentioned(looks: readonly Look[], pages: readonly Metrics[]): Member[] {
  const peers = pages
    .flatMap((page) => [...page.series("etcd_network_known_peers"), ...page.series("etcd_network_active_peers")])
    .flatMap(({ labels, value }) => (value > 0 ? [labels["Remote"]] : []));
  const ids = [...new Set([...looks.map(idAt), ...pages.map(idIn), ...peers])];
  const applied = (page: Metrics): number => page.get("etcd_server_proposals_applied_total") ?? 0;
  const roles = pages.toSorted((a, b) => applied(b) - applied(a))[0]?.series("quorate_member_info") ?? [];
  const idsOf = (role: string) => roles.flatMap(({ labels }) => (labels["role"] === role ? [labels["server_id"]] : []));
  const [replicas, learners] = [idsOf("replica"), idsOf("learner")];
  return ids
    .filter((id) => id !== undefined && /^[0-9a-f]{1,16}$/.test(id))
    .slice(0, MAX_ADDRESSES)
    .map((id) => ({
      ID: BigInt(`0x${id}`),
      name: "",
      peerURLs: [],
      clientURLs: [],
      isLearner:
        replicas.includes(id) ||
        learners.includes(id) ||
        looks.some((look) => idAt(look) === id && look.status?.isLearner) ||
        pages.some((page) => idIn(page) === id && page.get("etcd_server_is_learner") === 1),
      isReplica: replicas.includes(id),
    }));
}
