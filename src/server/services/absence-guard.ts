import type { RangeRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { GO_CLIENT_VERSION, READS_REFUSALS, stoppedBeforeStart } from "../../api/errors.ts";
import type { AnyHandler, CallContext, Rpc, StreamHandler, UnaryHandler } from "../../api/rpc.ts";
import type { Server } from "../member/server.ts";
import { requiresLeader } from "./leader-guard.ts";
import type { ServiceOptions } from "./options.ts";
import { RepeatedCalls } from "./repeated-calls.ts";
import { needsCluster } from "./service-guard.ts";
import { StrandedClients } from "./stranded-clients.ts";
import { refuseStream, StreamLife } from "./stream-call.ts";

/** How often a client sends a call that is refused. Quorate's library goes on until its deadline. */
const ATTEMPTS = { go: 100, grpc: 2 };
/**
 * A call of the Go client waits for this share of the time for which it has kept coming back, so that its attempts last for two minutes.
 * The limit is for a program that repeats one request, and could be served elsewhere.
 */
const GROWING_PAUSE = { share: 0.1, mostElections: 2 };
/** A call that comes back may first have waited at each member of a large cluster. */
const MOST_MEMBERS = 7;
/** The client's own pauses in that round, with a round trip to another continent. */
const BACKOFF_MS = 850;
/** `KeepAliveOnce` comes back without a pause. The stream of `KeepAlive` comes back later than this, and so always counts as new. */
const GO_RENEWAL_GAP_MS = 450;
/** gRPC for Go does not keep a larger request for a second attempt. */
const REPEATED_BYTES = 250_000;
/** A client that brings a call back for so long has no other member. */
const STRANDED_MS = 1_500;

/** A call that arrives during an absence. */
interface Arrival {
  readonly context: CallContext;
  readonly rpc: Rpc<unknown, unknown>;
  readonly request: unknown;
  serve(): void;
  fail(error: unknown): void;
}

const isGoClient = (context: CallContext): boolean => context.metadata(GO_CLIENT_VERSION) !== undefined;

/** Whether the client repeats refused calls and resumes ended streams, without an error for its program. */
const repeatsOften = (context: CallContext): boolean =>
  isGoClient(context) || context.metadata(READS_REFUSALS) !== undefined;

/** Whether only gRPC itself repeats the call, at the next member. That is so for jetcd, etcd's gRPC proxy and the Go client's range streams. */
const repeatsOnce = (context: CallContext, { path }: Rpc<unknown, unknown>): boolean =>
  isGoClient(context) ? path === rpcs.KVRangeStream.path : /grpc-(go|java)/.test(context.metadata("user-agent") ?? "");

/**
 * While the member is stuck (service-check.ts), it sends away the calls that their clients repeat. All other calls wait, as with etcd.
 *
 * The member cannot know whether another member serves the client, so a refusal must not harm a client without one:
 * - The connection stays open.
 * - A call waits before its refusal, so that its attempts are not used up before the fault ends. A call with many attempts
 *   waits only when it comes back.
 * - A watch stays if its client is known to have no other member. It could not resume without a login or a read.
 * - Any other watch that keeps coming back is served for a while. So are `KeepAliveOnce` and a call that requires a leader, because they must
 *   get the error that etcd would send (W-15).
 * - As soon as the member makes progress again, it serves every call that waits or comes back.
 */
export function guardAbsence(
  { service, access }: Pick<Server, "service" | "access">,
  { env, stopping, requestTimeoutMs, electionMs }: ServiceOptions,
  handlers: readonly AnyHandler[],
): AnyHandler[] {
  const stranded = new StrandedClients();
  const pauseMs = requestTimeoutMs / ATTEMPTS.go;
  const pauseAfter = (sinceMs: number): number =>
    Math.max(pauseMs, Math.min(GROWING_PAUSE.share * sinceMs, GROWING_PAUSE.mostElections * electionMs));
  /** Long enough for a renewal to time out, and for a stream to learn that there is no leader (leader-guard.ts). */
  const servedMs = requestTimeoutMs + 2 * electionMs;
  const repeats = new RepeatedCalls(env, (sinceMs) => MOST_MEMBERS * pauseAfter(sinceMs) + BACKOFF_MS);
  const goRenewals = new RepeatedCalls(env, () => GO_RENEWAL_GAP_MS);

  /** Decides on a call of a client that repeats often. A number is the time until its refusal. */
  const decide = (context: CallContext, rpc: Rpc<unknown, unknown>, request?: unknown): "serve" | "refuse" | number => {
    const isStuck = service.absence?.isStuck === true;
    const isGo = isGoClient(context);
    // Only the Go client returns to a member without being sent away by another.
    if (!isStuck && !isGo) return "serve";
    const isGoRenewal = isGo && rpc.path === rpcs.LeaseLeaseKeepAlive.path;
    const sinceMs = (isGoRenewal ? goRenewals : repeats).add(context, rpc, request);
    if (sinceMs === undefined) return "refuse";
    const awaitsVerdict = rpc.path === rpcs.WatchWatch.path || isGoRenewal || requiresLeader(context);
    if (!isStuck || (awaitsVerdict && sinceMs >= STRANDED_MS)) return "serve";
    return isGo && !isGoRenewal ? pauseAfter(sinceMs) : pauseMs;
  };

  /** Serves the call as soon as the member makes progress. Throws the refusal if that has not happened by `until`. */
  const hold = (call: Arrival, until: number): void => {
    call.context.signal.throwIfAborted();
    if (stopping.aborted) throw stoppedBeforeStart;
    if (service.refusal !== undefined) throw service.refusal;
    const { absence } = service;
    const leftMs = until - env.now();
    if (!absence?.isStuck) call.serve();
    else if (leftMs <= 0) throw absence.error;
    else env.setTimer(() => continueHold(call, until), Math.ceil(Math.min(pauseMs, leftMs)));
  };
  const continueHold = (call: Arrival, until: number): void => {
    try {
      hold(call, until);
    } catch (error) {
      call.fail(error);
    }
  };

  /** A call with the token of a recent login has to wait for that entry, even if it needs nothing else from the cluster. */
  const isAffected = (context: CallContext, wouldWait: boolean): boolean => wouldWait || access.lacksLogin(context);

  const admit = (call: Arrival): void => {
    const { context, rpc, request } = call;
    if (repeatsOnce(context, rpc)) {
      const leftMs = Math.min(requestTimeoutMs, (context.deadline ?? Number.POSITIVE_INFINITY) - env.now());
      if (rpc.request.size(request) > REPEATED_BYTES) call.serve();
      else hold(call, env.now() + leftMs / ATTEMPTS.grpc);
      return;
    }
    const decision = repeatsOften(context) ? decide(context, rpc, request) : "serve";
    if (decision === "refuse") throw service.absence?.error;
    if (decision === "serve") call.serve();
    else hold(call, env.now() + decision);
  };

  const guardUnary = (handler: UnaryHandler): AnyHandler => {
    const { rpc } = handler;
    // A call of these services has several steps. It cannot be refused after the first.
    const hasOneStep = !/^v3(lock|election)pb\./.test(rpc.service);
    const isLogin = rpc.path === rpcs.AuthAuthenticate.path;
    return {
      ...handler,
      handle(request, context, givenReply) {
        const reply = isLogin ? stranded.noting(context, givenReply) : givenReply;
        context.isMovable = hasOneStep && repeatsOften(context);
        if (service.absence === undefined || !isAffected(context, needsCluster(rpc.path, request)))
          handler.handle(request, context, reply);
        else {
          const serve = (): void => handler.handle(request, context, reply);
          admit({ context, rpc, request, serve, fail: (error) => reply.fail(error) });
        }
      },
    };
  };

  const guardRangeStream = (handler: StreamHandler): AnyHandler => ({
    ...handler,
    open(responses, context) {
      context.isMovable = repeatsOften(context) && !isGoClient(context);
      const receiver = handler.open(responses, context);
      const fail = (error: unknown): void => responses.end(error as Error);
      return {
        request(request: RangeRequest) {
          const serve = (): void => receiver.request(request);
          if (service.absence === undefined || !isAffected(context, !request.serializable)) serve();
          else admit({ context, rpc: handler.rpc, request, serve, fail });
        },
        halfClosed: () => receiver.halfClosed(),
        drained: () => receiver.drained(),
        closed: () => receiver.closed(),
      };
    },
  });

  /**
   * For watches and renewals. A stream that is not refused at once is opened, and ended later if the member is still stuck. That holds
   * for a stranded watch too, because a client that opens many streams can be mistaken for a stranded one.
   */
  const guardResumable = (handler: StreamHandler): AnyHandler => {
    const isWatch = handler.rpc.path === rpcs.WatchWatch.path;
    return {
      ...handler,
      open(responses, context) {
        if (!repeatsOften(context)) return handler.open(responses, context);
        const mayStay = isWatch && stranded.hasOneEndpoint(context);
        const affectingAbsence = () => {
          const { absence } = service;
          if (absence === undefined || (mayStay && !context.isBalanced)) return undefined;
          return isAffected(context, isWatch || !absence.forwardsRenewals) ? absence : undefined;
        };
        const absence = affectingAbsence();
        const decision = absence && decide(context, handler.rpc);
        if (absence && decision === "refuse") return refuseStream(responses, absence.error);
        const receiver = handler.open(responses, context);
        const endIfStuck = (): void => {
          const now = affectingAbsence();
          if (now?.isStuck) life.interrupt(responses, now.error);
        };
        const timer = absence && env.setTimer(endIfStuck, typeof decision === "number" ? decision : servedMs);
        const unsubscribe = service.onSendAway(endIfStuck);
        const life = new StreamLife(() => {
          timer?.cancel();
          unsubscribe();
        });
        return life.wrap(receiver);
      },
    };
  };

  return handlers.map((handler) => {
    const { path } = handler.rpc;
    if (handler.kind === "unary") return guardUnary(handler);
    if (path === rpcs.WatchWatch.path || path === rpcs.LeaseLeaseKeepAlive.path) return guardResumable(handler);
    return path === rpcs.KVRangeStream.path ? guardRangeStream(handler) : handler;
  });
}
