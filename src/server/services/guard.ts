import type { MemberListRequest, RangeRequest } from "../../../proto/generated/etcdserverpb.ts";
import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { WITHDRAWAL_ADVICE } from "../../api/data-lost.ts";
import { type ApiError, errors, GO_CLIENT_VERSION, NotReady } from "../../api/errors.ts";
import { REBUILD_METADATA } from "../../api/rebuild-metadata.ts";
import type {
  AnyHandler,
  CallContext,
  Reply,
  RequestReceiver,
  ResponseStream,
  StreamHandler,
  UnaryHandler,
} from "../../api/rpc.ts";
import type { ClientVersions } from "../../platform/metrics/client-versions.ts";
import type { Server } from "../member/server.ts";
import { LeaderGuard, requiresLeader } from "./leader-guard.ts";
import type { ServiceOptions } from "./options.ts";
import { needsCluster } from "./service-guard.ts";
import { refuseStream, StreamLife } from "./stream-call.ts";

/** The methods that a learner serves, each with a function that says whether it serves this request. */
const servedByLearner = new Map<string, (request: unknown) => boolean>([
  [rpcs.MaintenanceStatus.path, () => true],
  [rpcs.MaintenanceSnapshot.path, () => true],
  [rpcs.UsageReport.path, () => true],
  [rpcs.KVRange.path, (request) => (request as RangeRequest).serializable],
]);

const LOCAL_READS: ReadonlySet<string> = new Set([rpcs.KVRange.path, rpcs.KVTxn.path, rpcs.MaintenanceSnapshot.path]);

/** Whether a member that is not ready serves the request. */
function isServedWhileStarting(server: Server, path: string, request: unknown, context: CallContext): boolean {
  // Any other call is repeated at a ready member, where it neither fails for lack of a leader nor waits for its login.
  const isLocal = LOCAL_READS.has(path) && !needsCluster(path, request) && !requiresLeader(context);
  if (isLocal && server.service.servesOwnState && !server.access.lacksLogin(context)) return true;
  if (path === rpcs.ClusterMemberList.path) return !(request as MemberListRequest).linearizable;
  if (path !== rpcs.MaintenanceSnapshot.path) return path === rpcs.MaintenanceStatus.path;
  if (WITHDRAWAL_ADVICE.has(server.withdrawn.reason)) return true;
  // The store may be old or of another timeline. A rebuild checks that, but a backup would not.
  if (context.metadata(REBUILD_METADATA) === undefined) return false;
  // Without a leader, this may be the last copy. With one, it is an old copy. A member that has never served has none.
  const hasServed = (server.state.cluster.member(server.memberId)?.clientURLs.length ?? 0) > 0;
  return hasServed && server.status().leader === 0n;
}

/** Clients know that they can repeat a request after this text. */
const notReady = new NotReady(errors.noLeader.code, errors.noLeader.message);

/** The methods that a member refuses when its store was found to differ from those of the other members (N-13). */
const refusedWhenCorrupt: ReadonlySet<string> = new Set([
  ...Object.values(rpcs)
    .filter(({ service }) => /^(etcdserverpb\.(KV|Watch)|v3lockpb\.Lock|v3electionpb\.Election)$/.test(service))
    .map(({ path }) => path),
  rpcs.LeaseLeaseTimeToLive.path,
  rpcs.LeaseLeaseLeases.path,
  rpcs.MaintenanceSnapshot.path,
]);

/**
 * Checks every call before its handler gets it (G-12), in this order: the cluster version is known, a learner serves
 * the method, the client's API version is valid UTF-8, there is a leader if the call requires one (`LeaderGuard`), and
 * the member's store is not corrupt if the method depends on it.
 */
export function guardHandlers(server: Server, options: ServiceOptions, handlers: readonly AnyHandler[]): AnyHandler[] {
  const leaderGuard = new LeaderGuard(server, options);
  const isLearner = (): boolean => {
    const own = server.state.cluster.member(server.memberId);
    return own?.role === "learner";
  };

  const { unaryRequests, streamRequests } = options.observer ?? {};

  const refusal = (
    path: string,
    request: unknown,
    context: CallContext,
    requests: ClientVersions | undefined,
  ): ApiError | undefined => {
    // `guardService` has already refused the calls that a partitioned replica cannot serve.
    const { service } = server;
    if (options.isStarting?.() === true && !(service.refusal !== undefined && service.servesOwnState)) {
      if (!isServedWhileStarting(server, path, request, context)) return notReady;
    } else if (server.state.cluster.version === undefined) return errors.notCapable;
    if (isLearner() && servedByLearner.get(path)?.(request) !== true) return errors.notSupportedForLearner;
    const version = context.metadata(GO_CLIENT_VERSION);
    if (!isUtf8(version)) return errors.invalidClientApiVersion;
    requests?.add(version);
    return undefined;
  };

  const guardUnary = (handler: UnaryHandler): AnyHandler => {
    const { path } = handler.rpc;
    const dependsOnStore = refusedWhenCorrupt.has(path);
    const returnsPairs = path === rpcs.KVRange.path || path === rpcs.KVTxn.path;
    const handle = (request: unknown, context: CallContext, reply: Reply<unknown>): void => {
      if (dependsOnStore && server.isCorrupt()) throw errors.corrupt;
      handler.handle(request, context, returnsPairs ? new CheckedReply(server, reply) : reply);
    };
    return {
      ...handler,
      handle: (request, context, reply) => {
        const error = refusal(path, request, context, unaryRequests);
        if (error !== undefined) throw error;
        if (leaderGuard.mustWait(context)) leaderGuard.wait(context, reply, () => handle(request, context, reply));
        else handle(request, context, reply);
      },
    };
  };

  const guardStream = (handler: StreamHandler): AnyHandler => {
    const { path } = handler.rpc;
    return {
      ...handler,
      open: (responses, context) => {
        const mayBeCorrect = path === rpcs.MaintenanceSnapshot.path && isUndecided(server);
        const dependsOnStore = refusedWhenCorrupt.has(path) && !mayBeCorrect;
        const error =
          refusal(path, undefined, context, streamRequests) ??
          (dependsOnStore && server.isCorrupt() ? errors.corrupt : undefined);
        if (error !== undefined) return refuseStream(responses, error);
        if (path === rpcs.LeaseLeaseKeepAlive.path && leaderGuard.isOverdue(context))
          return refuseStream(responses, errors.noLeader);
        return leaderGuard.stream(responses, context, (guarded) =>
          dependsOnStore
            ? openUntilCorrupt(server, guarded, () => handler.open(guarded, context))
            : handler.open(guarded, context),
        );
      },
    };
  };

  return handlers.map((handler) => (handler.kind === "unary" ? guardUnary(handler) : guardStream(handler)));
}

/**
 * Whether the alarm CORRUPT is for all members, and does not name this one. Snapshots are still served then: the operator
 * compares the stores, and copies the correct one to the other members.
 */
function isUndecided({ state, memberId }: Pick<Server, "state" | "memberId">): boolean {
  const named = state.alarms.list(AlarmType.CORRUPT).map(({ memberID }) => memberID);
  return named.includes(0n) && !named.includes(memberId);
}

/** Fails the call if the member's store was found to be corrupt while the call was processed. */
class CheckedReply implements Reply<unknown> {
  readonly #server: Pick<Server, "isCorrupt">;
  readonly #reply: Reply<unknown>;

  constructor(server: Pick<Server, "isCorrupt">, reply: Reply<unknown>) {
    this.#server = server;
    this.#reply = reply;
  }

  succeed(response: unknown): void {
    if (this.#server.isCorrupt()) this.#reply.fail(errors.corrupt);
    else this.#reply.succeed(response);
  }

  fail(thrown: unknown): void {
    this.#reply.fail(thrown);
  }
}

/** Opens a stream that fails as soon as the member's store is found to be corrupt. */
function openUntilCorrupt(
  server: Pick<Server, "onCorrupt">,
  responses: ResponseStream<unknown>,
  open: () => RequestReceiver<unknown>,
): RequestReceiver<unknown> {
  const life = new StreamLife(() => unsubscribe());
  const unsubscribe = server.onCorrupt(() => {
    responses.end(errors.corrupt);
    life.end();
  });
  return life.wrap(open());
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

/** `metadata` has one character per byte. */
function isUtf8(metadata: string | undefined): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the range is ASCII, which is always valid.
  if (metadata === undefined || /^[\x00-\x7f]*$/.test(metadata)) return true;
  try {
    utf8.decode(Buffer.from(metadata, "latin1"));
    return true;
  } catch {
    return false;
  }
}
