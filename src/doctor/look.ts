/** Reads the status, the list of members, the metrics and the certificates at one address. */

import type { Member, StatusResponse } from "../../proto/generated/etcdserverpb.ts";
import type { UsageResponse } from "../../proto/generated/quoratepb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { messageOf } from "../cli/etcdctl/failure.ts";
import { Metrics, metricsOf, pageOf } from "../cli/etcdctl/metrics.ts";
import type { Session } from "../cli/etcdctl/session.ts";
import { whyNoUsage } from "../cli/usage/reader.ts";
import type { Metadata, UnaryRpc } from "../client/channel.ts";
import { encodeRequest } from "../client/endpoint.ts";
import { type RequestError, requestErrorOf } from "../client/request-error.ts";
import { wallNow } from "../client/timers.ts";
import { withoutTlsCause } from "../client/tls-causes.ts";
import { type MemberState, stateInText, stateText } from "../platform/member-state.ts";
import { parseAddress } from "../platform/network/address.ts";
import { type Handshake, shakeHands } from "./handshake.ts";
import { stateNameIn } from "./states.ts";

export type FailureKind =
  | "refused"
  | "timeout"
  | "starting"
  | "waiting"
  | "no-route"
  | "unknown-host"
  | "bad-address"
  | "tls-needed"
  | "tls-not-spoken"
  | "unknown-authority"
  | "wrong-name"
  | "ended-certificate"
  | "early-certificate"
  | "client-certificate"
  | "no-member";

/** Why no member answers at an address. */
export interface Failure {
  readonly kind: FailureKind;
  readonly text: string;
  /** Set if a process answers that it cannot serve. */
  readonly state?: MemberState;
}

export interface Look {
  readonly url: string;
  /** The user has named this address. The others are from the list of members. */
  readonly isGiven: boolean;
  readonly failure?: Failure | undefined;
  readonly status?: StatusResponse | undefined;
  /** Why a member that answers does not tell its status. */
  readonly refusal?: RequestError | undefined;
  readonly list?: readonly Member[] | undefined;
  readonly hasUsers?: boolean | undefined;
  readonly metrics?: Metrics | undefined;
  /** The report on clients, or why there is none. */
  readonly usage?: UsageResponse | string | undefined;
  readonly whyNoMetrics?: string | undefined;
  /** The body of /health, which names an alarm without a login. Only read if the status is refused. */
  readonly health?: string | undefined;
  readonly handshake?: Handshake | undefined;
  /** The id of a process that answers there, but is not in the list of members. Its other answers are dropped. */
  readonly strangerId?: string | undefined;
}

export interface Target {
  readonly url: string;
  readonly isGiven: boolean;
  readonly maySendPassword: boolean;
  readonly readsUsage: boolean;
  /** Whether a member with this id may answer there. A client URL such as localhost can lead to another cluster. */
  readonly isExpected: (id: string) => boolean;
  readonly member: Awaited<ReturnType<Session["openMember"]>>;
}

/** Never rejects because of the member. */
export async function lookAt(session: Session, target: Target, timeoutMs: number): Promise<Look> {
  const { url, isGiven } = target;
  const { access } = await session.reach(url);
  const address = parseAddress(url);
  const shake = async (): Promise<Handshake | undefined> =>
    address && (await shakeHands(address, await access.secureContext(), timeoutMs));
  const reading = readMetrics(session, url, timeoutMs);
  const isStranger = async (): Promise<boolean> => {
    const id = idIn((await reading).metrics);
    return id !== undefined && !target.isExpected(id);
  };
  const mayLogIn = async (): Promise<boolean> =>
    access.user !== undefined && target.maySendPassword && (isGiven || !(await isStranger()));
  const [{ error, ...answers }, metrics, handshake] = await Promise.all([
    ask(target, mayLogIn, timeoutMs),
    reading,
    address?.isSecure ? shake() : undefined,
  ]);
  if (!isGiven && (await isStranger()))
    return {
      url,
      isGiven,
      strangerId: idIn(metrics.metrics),
      failure: { kind: "no-member", text: "another cluster answers there" },
    };
  const look = { url, isGiven, ...answers, ...metrics, handshake };
  if (error === undefined) {
    if (answers.status !== undefined) return look;
    const health = await pageOf(session, url, "/health?serializable=true", timeoutMs).catch(() => undefined);
    return { ...look, health: health?.body };
  }
  const text = withoutTlsCause(error.message).replace(/^No connection established\. Last error: /, "");
  const known = error.code === "DeadlineExceeded" ? "timeout" : FAILURES.find(([, sign]) => sign.test(text))?.[0];
  const told = stateInText(metrics.whyNoMetrics ?? "") ?? stateInText(text);
  if (told !== undefined) {
    // Without this page, the text has to do.
    const page = await pageOf(session, url, "/metrics/state", timeoutMs).catch(() => undefined);
    const exact = { ...told, name: stateNameIn(page && new Metrics(page.body)) ?? told.name };
    // The state may have changed between the requests.
    const state = stateText(exact) === stateText(told) ? exact : told;
    const kind = stateText(state).startsWith("the member waits") ? "waiting" : "starting";
    return { ...look, failure: { kind, text: stateText(state), state } };
  }
  // In the remaining cases, the server has closed the connection without a reason.
  const spoken = known === undefined && address?.isSecure === false ? await shake() : handshake;
  const guessed = (): FailureKind => {
    if (address?.isSecure === false) return spoken === undefined ? "no-member" : "tls-needed";
    if (spoken === undefined) return "tls-not-spoken";
    return spoken.asksForCertificate ? "client-certificate" : "no-member";
  };
  return { ...look, failure: { kind: known ?? guessed(), text } };
}

const FAILURES: readonly (readonly [FailureKind, RegExp])[] = [
  ["bad-address", /^Failed to parse/],
  ["unknown-host", /^Name resolution failed/],
  ["refused", /ECONNREFUSED|ENOENT/],
  ["timeout", /ETIMEDOUT/],
  ["no-route", /EHOSTUNREACH|ENETUNREACH|EADDRNOTAVAIL|EACCES|EPERM|proxy/i],
  ["client-certificate", /alert (bad certificate|certificate|unknown ca|unsupported certificate)/],
  ["ended-certificate", /certificate has expired/],
  ["early-certificate", /certificate is not yet valid/],
  ["wrong-name", /does not match certificate|certificate is not for/],
  ["unknown-authority", /self.signed|unable to (verify|get)|certificate signature failure|unknown authority/],
  ["tls-not-spoken", /wrong version number|packet length too long/],
];

export const idIn = (metrics: Metrics | undefined): string | undefined =>
  metrics?.series("etcd_server_id")[0]?.labels["server_id"];

export async function readMetrics(
  session: Session,
  url: string,
  timeoutMs: number,
): Promise<Pick<Look, "metrics" | "whyNoMetrics">> {
  try {
    const metrics = await metricsOf(session, url, timeoutMs);
    if (metrics.get("etcd_server_id") !== undefined) return { metrics };
    return { whyNoMetrics: `${url} serves metrics, but not those of a member` };
  } catch (error) {
    return { whyNoMetrics: messageOf(error) };
  }
}

type Answers = Pick<Look, "status" | "refusal" | "list" | "hasUsers" | "usage"> & { readonly error?: RequestError };

/** Requests go without a login first, because a login needs a leader. None of them writes to the log. */
async function ask(
  { member: { connection, endpoint }, readsUsage }: Target,
  mayLogIn: () => Promise<boolean>,
  timeoutMs: number,
): Promise<Answers> {
  const anonymous = <Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    metadata: Metadata = {},
  ): Promise<Outcome<Response>> =>
    outcome(endpoint.call(rpc, encodeRequest(rpc, request), { metadata, deadline: wallNow() + timeoutMs }));
  const call = async <Request, Response>(rpc: UnaryRpc<Request, Response>): Promise<Outcome<Response>> => {
    const first = await anonymous(rpc, {});
    if (!needsLogin(first.error)) return first;
    const { error } = await anonymous(rpc, {}, { hasleader: "true" });
    const isLeaderless = error?.reason === "noLeader";
    if (!(await mayLogIn())) return isLeaderless ? { error, hasAnswered: true } : first;
    // A login hashes a password, so it gets more time. Without a leader, only an earlier login can help.
    const second = await outcome(
      connection.callAt(endpoint, rpc, {}, { timeoutMs: (isLeaderless ? 0.25 : 2.5) * timeoutMs }),
    );
    if (isLeaderless && second.error !== undefined) return { error, hasAnswered: true };
    return { ...second, hasAnswered: true };
  };
  const [status, list, read, report] = await Promise.all([
    call(rpcs.MaintenanceStatus),
    call(rpcs.ClusterMemberList),
    anonymous(rpcs.KVRange, { key: "\0", serializable: true, countOnly: true }),
    readsUsage ? call(rpcs.UsageReport) : undefined,
  ]);
  const { error } = status;
  if (error !== undefined && !status.hasAnswered && !needsLogin(error) && error.reason === undefined) return { error };
  const hasUsers = needsLogin(read.error) || (read.error === undefined ? false : undefined);
  const usage = report && (report.response ?? whyNoUsage(report.error));
  return { status: status.response, refusal: error, list: list.response?.members, hasUsers, usage };
}

interface Outcome<Response> {
  readonly response?: Response;
  readonly error?: RequestError;
  /** The member has answered an earlier attempt. */
  readonly hasAnswered?: boolean;
}

const outcome = <Response>(call: Promise<Response>): Promise<Outcome<Response>> =>
  call.then(
    (response) => ({ response }),
    (error: unknown) => ({ error: requestErrorOf(error) }),
  );

/** etcd's maintenance calls return the errors of its library, which begin with "auth:". */
export const needsLogin = (error: RequestError | undefined): boolean =>
  /^(etcdserver|auth): (user name is empty|permission denied|user (name )?not found)$/.test(error?.message ?? "");
