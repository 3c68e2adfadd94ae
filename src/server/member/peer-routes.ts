import { DecodeError, decode, encode } from "../../../proto/codec.ts";
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseTimeToLiveResponse,
  type Member,
  ResponseHeader,
} from "../../../proto/generated/etcdserverpb.ts";
import { LeaseInternalRequest, LeaseInternalResponse } from "../../../proto/generated/leasepb.ts";
import type { Entry } from "../../../raft/types.ts";
import type { ReceivedFile } from "../../../storage/backend.ts";
import { roleOf } from "../../../storage/member-role.ts";
import { memberJson } from "../../../storage/stored-json.ts";
import type { Credentials } from "../../api/caller.ts";
import { ApiError, errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import { ARCHIVE_REPORT, type Report } from "../archive/member/report.ts";
import { SETTINGS } from "../config/settings-question.ts";
import { MEMBER_HEADER, type UntimedQuestion } from "../peer/question.ts";
import type { HttpHeaders, PeerHttpAnswer, PeerHttpHandler } from "../peer/transport.ts";
import { MEMBERS, withAnnounced } from "../replication/lost-disk-check.ts";
import { formatAnswer, SNAPSHOT_FORMAT } from "../replication/snapshots/snapshot-format.ts";
import type { Cluster } from "../state/machine.ts";
import { VERSION } from "./cluster/cluster-version.ts";
import { PROMOTION, promotionFailure } from "./cluster/membership.ts";
import { STANDING, type Standing } from "./cluster/priorities/standing.ts";
import { HANDSHAKES, type Reconnections } from "./cluster/reconnections.ts";
import { DISK_DELAY } from "./cluster/resignation.ts";
import type { SettingsCheck } from "./cluster/settings-check.ts";
import { type Versions, versionsJson } from "./cluster/versions.ts";
import { decodeBatch, encodeBatch, encodeTimes } from "./leases/lease-batch.ts";
import { COMMIT_HEADER, RENEWAL, RENEWALS, TIME_TO_LIVE, TIMES_TO_LIVE } from "./leases/lease-questions.ts";
import type { LeaseRequests } from "./leases/lease-requests.ts";
import { REACH } from "./readiness/reach.ts";
import type { ReadinessCheck } from "./readiness/readiness-check.ts";
import { ECHO, SERVES } from "./readiness/readiness-questions.ts";
import { type Donation, HEAL_PATH } from "./repair/donor.ts";
import { TIMELINE } from "./timeline/report.ts";
import { HASH } from "./upkeep/corruption-check.ts";
import { CAPACITY, type CapacityAnswer } from "./upkeep/disk-quota.ts";
import type { KvHash } from "./upkeep/kv-hashes.ts";
import { POSITION_HEADER, type Position, positionText } from "./upkeep/store-comparison.ts";

export interface PeerRouteDeps {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly cluster: Cluster;
  /** The unapplied entries in which members announce their client URLs. Undefined while a snapshot is being installed. */
  readonly announcements: () => readonly Entry[] | undefined;
  readonly leases: LeaseRequests;
  /** Promotes a learner, if the caller may do it. Rejects with notLeader if this member does not lead. */
  readonly promote: (id: bigint, caller: Credentials, address: string) => Promise<readonly Member[]>;
  readonly readBarrier: () => Promise<void>;
  readonly hashKv: (revision: number, isFresh: boolean) => Promise<KvHash>;
  readonly position: () => Position;
  readonly timeline: (question: Buffer) => Promise<PeerHttpAnswer>;
  readonly standing: (request: Buffer) => Standing | undefined;
  readonly readiness: Pick<ReadinessCheck, "answer" | "testReach">;
  readonly diskDelay: () => string;
  readonly capacity: () => Promise<CapacityAnswer>;
  readonly receivedFiles: () => readonly ReceivedFile[];
  readonly donate: (to: bigint, neededIndex?: number) => Promise<Donation>;
  readonly copies: (path: string) => Promise<PeerHttpAnswer | undefined>;
  /** Only a member with --archive has its routes. */
  readonly archiver?: { readonly report: Report } | undefined;
  readonly settings: Pick<SettingsCheck, "answer">;
  readonly reconnections: Pick<Reconnections, "answer">;
  readonly versions: () => Versions;
}

const PROTOBUF = "application/protobuf";
const TEXT = "text/plain; charset=utf-8";

interface RouteRequest {
  readonly path: string;
  readonly body: Buffer;
  readonly headers: HttpHeaders;
  readonly address: string;
}

interface Route {
  readonly method: "GET" | "POST";
  /** A path that ends with a slash matches all paths below it. */
  readonly path: string;
  readonly answer: (request: RouteRequest) => PeerHttpAnswer | Promise<PeerHttpAnswer>;
}

/** For requests that come from a process that is not a running member. */
const get = (path: string, answer: Route["answer"]): Route => ({ method: "GET", path, answer });
const serve = ({ method, path }: UntimedQuestion<unknown>, answer: Route["answer"]): Route => ({
  method,
  path,
  answer,
});

function serveJson<Answer>(question: UntimedQuestion<Answer>, answer: () => NoInfer<Answer | Promise<Answer>>): Route {
  return serve(question, async () => json(JSON.stringify(await answer())));
}

/** Serves all requests of peers to a running member, except for Raft messages and --join. Invalid input gets an error response. */
export function createPeerRoutes(deps: PeerRouteDeps): PeerHttpHandler {
  const routes = [...etcdRoutes(deps), ...quorateRoutes(deps), ...archiveRoutes(deps)];
  const dispatch: PeerHttpHandler = async (method, path, body, headers, address = "") => {
    const route = routes.find((each) => matches(each, path));
    if (route === undefined) return deps.copies(path);
    if (method !== route.method) return wrongMethod(route.method);
    return route.answer({ path, body, headers, address });
  };
  const member = hexId(deps.memberId);
  return async (...request) => {
    // An unknown path names the member too. Otherwise the caller would conclude that the peer it meant lacks the route.
    const answer = (await dispatch(...request)) ?? text(404, "404 page not found");
    return { ...answer, headers: { ...answer.headers, [MEMBER_HEADER]: member } };
  };
}

function matches(route: Route, path: string): boolean {
  return route.path.endsWith("/") ? path.startsWith(route.path) : path === route.path;
}

function etcdRoutes(deps: PeerRouteDeps): Route[] {
  return [
    serve(MEMBERS, () => membersAnswer(deps)),
    serve(HASH, ({ body, headers }) => hashAnswer(deps, body, headers)),
    serve(PROMOTION, ({ path, headers, address }) =>
      promoteAnswer(deps, path.slice(PROMOTION.path.length), headers, address),
    ),
    serve(VERSION, () => json(JSON.stringify(versionsJson(deps.versions())))),
    get("/downgrade/enabled", () => downgradeAnswer(deps)),
    serve(RENEWAL, ({ body, headers }) => leaseAnswer(keepAliveAnswer(deps, body, headers))),
    serve(TIME_TO_LIVE, ({ body, headers }) => leaseAnswer(timeToLiveAnswer(deps, body, headers))),
  ];
}

function quorateRoutes(deps: PeerRouteDeps): Route[] {
  return [
    serve(RENEWALS, ({ body, headers }) => leaseAnswer(renewalsAnswer(deps, body, headers))),
    serve(TIMES_TO_LIVE, ({ body, headers }) => leaseAnswer(timesAnswer(deps, body, headers))),
    serve(TIMELINE, ({ body }) => deps.timeline(body)),
    serve(STANDING, ({ body }) => standingAnswer(deps.standing(body))),
    serve(DISK_DELAY, () => text(200, deps.diskDelay())),
    serveJson(CAPACITY, () => deps.capacity()),
    serveJson(SETTINGS, () => deps.settings.answer()),
    serveJson(HANDSHAKES, () => deps.reconnections.answer()),
    serveJson(SERVES, () => deps.readiness.answer()),
    serve(REACH, async ({ body }) => json(JSON.stringify(await deps.readiness.testReach(body)))),
    serve(ECHO, ({ body }) => ({ status: 200, contentType: "application/octet-stream", body })),
    serve(SNAPSHOT_FORMAT, () => formatAnswer(deps.receivedFiles())),
    get(HEAL_PATH, ({ path }) => healAnswer(deps, path)),
  ];
}

function archiveRoutes({ archiver }: PeerRouteDeps): Route[] {
  return archiver === undefined ? [] : [serveJson(ARCHIVE_REPORT, () => archiver.report)];
}

function text(status: number, message: string): PeerHttpAnswer {
  return { status, contentType: TEXT, body: Buffer.from(`${message}\n`) };
}

function json(body: string, headers: Record<string, string> = {}): PeerHttpAnswer {
  return { status: 200, contentType: "application/json", body: Buffer.from(`${body}\n`), headers };
}

function wrongMethod(allow: string): PeerHttpAnswer {
  return { ...text(405, "Method Not Allowed"), headers: { Allow: allow } };
}

function standingAnswer(own: Standing | undefined): PeerHttpAnswer {
  return own === undefined ? text(400, "the request is not the priority of another voter") : json(JSON.stringify(own));
}

function membersAnswer({ cluster, announcements, clusterId }: PeerRouteDeps): PeerHttpAnswer {
  const members = withAnnounced(cluster.members(), announcements);
  // The member has applied its log, or restarts from a snapshot, in a moment. Members that join or start ask again, or ask another one.
  if (members === undefined) return text(503, "the member list is not up to date yet");
  return json(`[${members.map(memberJson).join(",")}]`, { "X-Etcd-Cluster-ID": hexId(clusterId) });
}

/** The texts for 404 and 412 are those of etcd, which members of etcd compare. */
async function promoteAnswer(
  { promote, clusterId }: PeerRouteDeps,
  decimalId: string,
  headers: HttpHeaders,
  address: string,
): Promise<PeerHttpAnswer> {
  const id = parseMemberId(decimalId);
  if (id === undefined) return text(404, `member ${decimalId} not found in cluster`);
  try {
    const members = await promote(id, { metadata: (name) => [headers[name]].flat()[0] }, address);
    const rows = members.map(({ ID, ...member }) => memberJson({ id: ID, ...member, role: roleOf(member) }));
    return json(`[${rows.join(",")}]`, { "X-Etcd-Cluster-ID": hexId(clusterId) });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return text(promotionStatus(error), promotionFailure(error));
  }
}

function parseMemberId(decimal: string): bigint | undefined {
  const isUint64 = /^\d{1,20}$/.test(decimal) && BigInt(decimal) < 1n << 64n;
  return isUint64 ? BigInt(decimal) : undefined;
}

function promotionStatus(error: ApiError): number {
  if (error === errors.memberNotFound) return 404;
  if (error === errors.memberNotLearner || error === errors.learnerNotReady) return 412;
  return 500;
}

async function healAnswer({ donate, clusterId }: PeerRouteDeps, path: string): Promise<PeerHttpAnswer> {
  const [, cluster, member, index] =
    /^([0-9a-f]{1,16})\/([0-9a-f]{1,16})(?:\/(\d{1,15}))?$/.exec(path.slice(HEAL_PATH.length)) ?? [];
  if (member === undefined) return text(400, `the path must be ${HEAL_PATH}CLUSTER-ID/MEMBER-ID`);
  if (cluster !== hexId(clusterId)) return text(412, "cluster ID mismatch");
  const donation = await donate(BigInt(`0x${member}`), index === undefined ? undefined : Number(index));
  return "index" in donation ? text(200, String(donation.index)) : text(503, donation.refusal);
}

async function keepAliveAnswer(deps: PeerRouteDeps, body: Buffer, headers: HttpHeaders): Promise<PeerHttpAnswer> {
  const { ID } = decode(LeaseKeepAliveRequest, body);
  const TTL = await deps.leases.renewHere(ID, headers);
  if (TTL === 0) return text(404, "lease not found");
  const response = LeaseKeepAliveResponse.create({ ID, TTL });
  return { status: 200, contentType: PROTOBUF, body: encode(LeaseKeepAliveResponse, response) };
}

async function renewalsAnswer(deps: PeerRouteDeps, body: Buffer, headers: HttpHeaders): Promise<PeerHttpAnswer> {
  const outcomes = await deps.leases.renewAllHere(decodeBatch(body), headers);
  return { status: 200, contentType: "application/octet-stream", body: encodeBatch(outcomes) };
}

async function timesAnswer(deps: PeerRouteDeps, body: Buffer, headers: HttpHeaders): Promise<PeerHttpAnswer> {
  const { times, commitIndex } = await deps.leases.timesToLiveHere(decodeBatch(body), headers);
  return {
    status: 200,
    contentType: "application/octet-stream",
    headers: { [COMMIT_HEADER]: String(commitIndex) },
    body: encodeTimes(times),
  };
}

async function timeToLiveAnswer(deps: PeerRouteDeps, body: Buffer, headers: HttpHeaders): Promise<PeerHttpAnswer> {
  const request = decode(LeaseInternalRequest, body).leaseTimeToLiveRequest;
  if (request === undefined) return text(400, "lease request is missing");
  const found = await deps.leases.timeToLiveHere(request.ID, request.keys, headers);
  if (found === undefined) return text(404, "lease not found");
  const leaseTimeToLiveResponse = LeaseTimeToLiveResponse.create({
    header: ResponseHeader.create(),
    ID: request.ID,
    TTL: found.remainingSeconds,
    grantedTTL: found.grantedSeconds,
    keys: found.keys,
  });
  const response = LeaseInternalResponse.create({ leaseTimeToLiveResponse });
  return { status: 200, contentType: PROTOBUF, body: encode(LeaseInternalResponse, response) };
}

async function leaseAnswer(answer: Promise<PeerHttpAnswer>): Promise<PeerHttpAnswer> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof DecodeError) return text(400, "error unmarshalling request");
    if (error === errors.notLeader) return text(400, "not a primary lessor");
    if (error instanceof ApiError) return text(408, error.message);
    throw error;
  }
}

/** `fresh` is a field of Quorate, which etcd ignores. */
function parseHashRequest(body: Buffer): { readonly revision: number; readonly isFresh: boolean } | undefined {
  try {
    const request = body.length === 0 ? {} : JSON.parse(body.toString("utf8"));
    const revision = request.revision ?? 0;
    return Number.isSafeInteger(revision) ? { revision, isFresh: request.fresh === true } : undefined;
  } catch {
    return undefined;
  }
}

/** etcd 3.5 does not send its cluster id. */
function isFromOtherCluster({ clusterId }: PeerRouteDeps, headers: HttpHeaders): boolean {
  const claimed = headers["x-etcd-cluster-id"];
  return claimed !== undefined && claimed !== hexId(clusterId);
}

async function hashAnswer(deps: PeerRouteDeps, body: Buffer, requestHeaders: HttpHeaders): Promise<PeerHttpAnswer> {
  // A hash of another cluster's data would look like corruption.
  if (isFromOtherCluster(deps, requestHeaders)) return text(412, "cluster ID mismatch");
  const request = parseHashRequest(body);
  if (request === undefined) return text(400, "error unmarshalling request");
  const headers = () => ({
    "X-Etcd-Cluster-ID": hexId(deps.clusterId),
    [POSITION_HEADER]: positionText(deps.position()),
  });
  try {
    const { hash, compactRevision, hashRevision } = await deps.hashKv(request.revision, request.isFresh);
    const header = { revision: deps.position().revision };
    const answer = { header, hash, compact_revision: compactRevision, hash_revision: hashRevision };
    return json(JSON.stringify(answer), headers());
  } catch (error) {
    if (error instanceof ApiError)
      return { ...text(400, error.message.replace(/^etcdserver: /, "")), headers: headers() };
    throw error;
  }
}

/**
 * Members that want to join ask this. They then expect the cluster version from before the downgrade. So the answer is true
 * only until the version is lowered, and not until the downgrade has ended as in etcd, which refuses them meanwhile.
 */
async function downgradeAnswer(deps: PeerRouteDeps): Promise<PeerHttpAnswer> {
  try {
    await deps.readBarrier();
  } catch (error) {
    if (error instanceof ApiError) return text(500, error.message);
    throw error;
  }
  const { version, downgrade } = deps.cluster;
  const isEnabled = downgrade.enabled && version !== downgrade.targetVersion;
  return { status: 200, contentType: TEXT, body: Buffer.from(String(isEnabled)) };
}
