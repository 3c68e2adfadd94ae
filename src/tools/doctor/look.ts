/** Reads the status, the list of members, the metrics and the certificates at one address. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Member, StatusResponse } from "../../../proto/generated/etcdserverpb.ts";
import type { UsageResponse } from "../../../proto/generated/quoratepb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { CONDITION_PATH, type Condition, conditionSchema } from "../../api/condition.ts";
import type { Metadata, UnaryRpc } from "../../client/channel.ts";
import { encodeRequest } from "../../client/endpoint.ts";
import { type RequestError, requestErrorOf } from "../../client/request-error.ts";
import { withoutTlsCause } from "../../client/tls-causes.ts";
import { type MemberState, STATE_NAMES, stateText } from "../../platform/member-state.ts";
import { parseAddress } from "../../platform/network/address.ts";
import { parseAs, type Schema } from "../../platform/schemas.ts";
import { wallNow } from "../../platform/timers.ts";
import { SOURCE_PAGE, type Source, sourceSchema } from "../../server/recovery/source.ts";
import { Metrics, metricsOf, NoMetricsError, pageOf } from "../cli/connection/metrics.ts";
import type { Session } from "../cli/connection/session.ts";
import { messageOf } from "../cli/failure.ts";
import { whyNoUsage } from "../cli/usage/reader.ts";
import { type Handshake, shakeHands } from "./handshake.ts";
import { stateInRefusal } from "./released-texts.ts";
import { isWaiting, stateNameIn } from "./states.ts";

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
  /** A member answers, but not the expected one. */
  readonly isStranger?: boolean;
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
  readonly failsReads?: boolean | undefined;
  readonly condition?: Condition | undefined;
  /** What data the process has. etcd does not tell it. */
  readonly source?: Source | undefined;
  /** The report on clients, or why there is none. */
  readonly usage?: UsageResponse | string | undefined;
  readonly whyNoMetrics?: string | undefined;
  /** The body of /health, which names an alarm without a login. Only read if the status is refused. */
  readonly health?: string | undefined;
  readonly handshake?: Handshake | undefined;
  /** The id of a process that answers there, but is not in the list of members. Its other answers are dropped. */
  readonly strangerId?: string | undefined;
  /** The names of the replicas that the stranger has left behind. They may be the members at which the user looks. */
  readonly leftByStranger?: readonly string[];
}

export const leftBehindIn = (metrics: Metrics | undefined): string[] =>
  metrics?.series("quorate_replica_left_behind").flatMap(({ labels }) => labels["name"] ?? []) ?? [];

export interface Target {
  readonly url: string;
  readonly isGiven: boolean;
  readonly maySendPassword: boolean;
  readonly readsUsage: boolean;
  readonly testsProgress: boolean;
  /** Whether a member with this id may answer there. A client URL such as localhost can lead to another cluster. */
  readonly isExpected: (id: string) => boolean;
  readonly member: Awaited<ReturnType<Session["openMember"]>>;
}

/** Never rejects because of the member. */
export async function lookAt(session: Session, target: Target, timeoutMs: number): Promise<Look> {
  const [look, source] = await Promise.all([
    lookAtMember(session, target, timeoutMs),
    readSource(session, target.url, timeoutMs),
  ]);
  // An address from the member list may lead to any cluster, such as localhost does.
  return look.strangerId === undefined ? { ...look, source } : look;
}

/** A member that waits begins to read its data at the first question. Small data is read after these pauses. */
const BUSY_PAUSES_MS = [100, 200, 400];

async function readSource(session: Session, url: string, timeoutMs: number): Promise<Source | undefined> {
  for (const pauseMs of BUSY_PAUSES_MS) {
    const source = await readJson(session, url, SOURCE_PAGE, sourceSchema, timeoutMs);
    if (source?.kind !== "busy") return source;
    await sleep(pauseMs);
  }
  return await readJson(session, url, SOURCE_PAGE, sourceSchema, timeoutMs);
}

async function lookAtMember(session: Session, target: Target, timeoutMs: number): Promise<Look> {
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
      leftByStranger: leftBehindIn(metrics.metrics),
      failure: { kind: "no-member", text: "another cluster answers there", isStranger: true },
    };
  const look = { url, isGiven, ...answers, ...metrics, handshake };
  if (error === undefined) {
    if (answers.status !== undefined) return look;
    const health = await pageOf(session, url, "/health?serializable=true", timeoutMs).catch(() => undefined);
    return { ...look, health: health?.body };
  }
  const text = withoutTlsCause(error.message).replace(/^No connection established\. Last error: /, "");
  const known = error.code === "DeadlineExceeded" ? "timeout" : failureKindIn(text);
  const state = await placeholderState(session, look, text, timeoutMs);
  if (state !== undefined) {
    const kind = isWaiting(state) ? "waiting" : "starting";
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

/** Returns the state of a process that answers, but cannot serve. `refusal` is its answer to a gRPC call. */
async function placeholderState(
  session: Session,
  look: Look,
  refusal: string,
  timeoutMs: number,
): Promise<MemberState | undefined> {
  const told = look.metrics === undefined ? look.condition?.state : undefined;
  const name = STATE_NAMES.find((each) => each === told?.name);
  // The member may have begun to serve between the requests.
  if (name !== undefined && name !== "serving") return { name, reason: told?.reason };
  const text = [look.whyNoMetrics ?? "", refusal].find((each) => stateInRefusal(each) !== undefined);
  if (text === undefined) return undefined;
  const page = await pageOf(session, look.url, "/metrics/state", timeoutMs).catch(() => undefined);
  return stateInRefusal(text, stateNameIn(page && new Metrics(page.body)));
}

/** gRPC passes on the errors of sockets and of OpenSSL only as text. */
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

export const failureKindIn = (text: string): FailureKind | undefined =>
  FAILURES.find(([, sign]) => sign.test(text))?.[0];

export const idIn = (metrics: Metrics | undefined): string | undefined =>
  metrics?.series("etcd_server_id")[0]?.labels["server_id"];

export async function readMetrics(
  session: Session,
  url: string,
  timeoutMs: number,
): Promise<Pick<Look, "metrics" | "whyNoMetrics" | "condition">> {
  try {
    const metrics = await metricsOf(session, url, timeoutMs);
    if (metrics.get("etcd_server_id") === undefined)
      return { whyNoMetrics: `${url} serves metrics, but not those of a member` };
    if (metrics.get("quorate_build_info") === undefined) return { metrics };
    return { metrics, condition: await readJson(session, url, CONDITION_PATH, conditionSchema, timeoutMs) };
  } catch (error) {
    const isPlaceholder = error instanceof NoMetricsError && error.status === 503;
    return {
      whyNoMetrics: messageOf(error),
      condition: isPlaceholder ? await readJson(session, url, CONDITION_PATH, conditionSchema, timeoutMs) : undefined,
    };
  }
}

const MAX_JSON_LENGTH = 64 << 10;

/** Returns undefined for etcd, and after a failure. The doctor then uses released-texts.ts. */
async function readJson<T>(
  session: Session,
  url: string,
  path: string,
  schema: Schema<T>,
  timeoutMs: number,
): Promise<T | undefined> {
  const page = await pageOf(session, url, path, timeoutMs).catch(() => undefined);
  if (page?.status !== 200 || page.body.length > MAX_JSON_LENGTH) return undefined;
  return parseAs(schema, Buffer.from(page.body));
}

type Answers = Pick<Look, "status" | "refusal" | "list" | "hasUsers" | "usage" | "failsReads"> & {
  readonly error?: RequestError;
};

/** Requests go without a login first, because a login needs a leader. None of them writes to the log. */
async function ask(
  { member: { connection, endpoint }, readsUsage, testsProgress }: Target,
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
  const mayHaveLeader = status.response?.leader !== 0n && error?.reason !== "noLeader";
  const probe =
    testsProgress && mayHaveLeader ? await anonymous(rpcs.KVRange, { key: "\0", countOnly: true }) : undefined;
  const failsReads = probe?.error && isUnserved(probe.error);
  return { status: status.response, refusal: error, list: list.response?.members, hasUsers, usage, failsReads };
}

/** A missing permission is no lack of progress, and learners refuse all linearizable reads. */
const isUnserved = ({ code, reason }: RequestError): boolean =>
  reason !== "notSupportedForLearner" &&
  (code === "Unavailable" || code === "DeadlineExceeded" || reason === "deadlineExceeded");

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
