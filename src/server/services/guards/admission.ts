import { isUtf8 } from "node:buffer";
import { errors, GO_CLIENT_VERSION, NotReady, stoppedBeforeStart } from "../../../api/errors.ts";
import type {
  AnyHandler,
  CallContext,
  Reply,
  RequestReceiver,
  ResponseStream,
  StreamHandler,
  UnaryHandler,
} from "../../../api/rpc.ts";
import type { Timer } from "../../../platform/env.ts";
import type { Server } from "../../member/server.ts";
import type { ServiceOptions } from "../options.ts";
import { refuseStream, StreamLife } from "../streams/stream-call.ts";
import { repeatsOften, repeatsOnce } from "./client-kinds.ts";
import { LeaderGuard } from "./leader-guard.ts";
import { type Method, methodAt } from "./methods.ts";

/** A call is held for at most this share of the time until its deadline, so that another member has time to serve it. */
const HELD_SHARE = 0.5;

/** Clients know that they can repeat a request after this text. */
const notReady = new NotReady(errors.noLeader.code, errors.noLeader.message);

/** An error is a refusal. No handler has seen a refused call, so its client can repeat even a write. */
type Verdict = "serve" | "await leader" | "hold" | Error;

/** A request that has not reached its handler. */
interface Arrival {
  readonly method: Method;
  readonly request: unknown;
  readonly context: CallContext;
  /** Acts on any verdict but "hold". */
  proceed(verdict: Verdict): void;
  fail(error: unknown): void;
}

interface OpenStream {
  readonly method: Method;
  readonly context: CallContext;
  end(error: Error): void;
  /** Ends the stream so that its client can resume it. */
  interrupt(error: Error): void;
}

/** Puts every call through the admission before its handler gets it. */
export function guardAdmission(server: Server, options: ServiceOptions, handlers: readonly AnyHandler[]): AnyHandler[] {
  const admission = new Admission(server, options);
  return handlers.map((handler) => (handler.kind === "unary" ? admission.unary(handler) : admission.stream(handler)));
}

/** Serves, holds or refuses a call. It goes by the member's state and by what the call declares, and remembers no earlier call. */
class Admission {
  readonly #server: Server;
  readonly #options: ServiceOptions;
  readonly #leader: LeaderGuard;
  readonly #streams = new Set<OpenStream>();

  constructor(server: Server, options: ServiceOptions) {
    this.#server = server;
    this.#options = options;
    this.#leader = new LeaderGuard(server, options);
    const endStreams = (): void => {
      for (const { method, context, end } of this.#streams) {
        const refusal = this.#lastingRefusal(method, undefined, context);
        if (refusal !== undefined) end(refusal);
      }
    };
    server.withdrawn.addEventListener("abort", endStreams);
    server.readiness.onRefusal(endStreams);
    server.readiness.onSendAway((refusal) => {
      for (const { method, context, interrupt } of this.#streams)
        if (this.#isSentAway(method, undefined, context)) interrupt(refusal);
    });
  }

  /** The checks that etcd has too are in its order (G-12). The request is undefined when a stream opens. */
  #decide(method: Method, request: unknown, context: CallContext): Verdict {
    const server = this.#server;
    const { readiness, state } = server;
    if (server.withdrawn.aborted && method.isForBackup) return "serve";
    const refusal = this.#lastingRefusal(method, request, context);
    if (refusal !== undefined) return refusal;

    // A replica that starts during a partition has just refused the calls that it cannot serve.
    if (this.#options.isStarting?.() === true && !(readiness.refusal !== undefined && readiness.servesOwnState)) {
      if (!method.isServedWhileStarting(request, server, context)) return notReady;
    } else if (state.cluster.version === undefined) return errors.notCapable;
    const isLearner = state.cluster.member(server.memberId)?.role === "learner";
    if (isLearner && !method.isServedByLearner(request, server, context)) return errors.notSupportedForLearner;
    const version = context.metadata(GO_CLIENT_VERSION);
    if (version !== undefined && !isUtf8(Buffer.from(version, "latin1"))) return errors.invalidClientApiVersion;

    const lacksLeader = this.#leader.isMissedBy(context);
    // A client opens a stream of renewals again. Other streams get the whole time to wait, because their clients give up.
    const failsAtOnce = request !== undefined || method.moves === "renewal";
    if (lacksLeader && failsAtOnce && this.#leader.isOverdue) return errors.noLeader;
    if (server.isCorrupt() && method.dependsOnStore(request, server, context)) return errors.corrupt;
    // The client repeats a refusal. So refusals must end, or its program would never learn that there is no leader (W-15).
    if (lacksLeader && this.#leader.isOverdue) return "await leader";
    if (this.#isSentAway(method, request, context)) return "hold";
    return lacksLeader ? "await leader" : "serve";
  }

  /** Applies to all clients, if the member has withdrawn or is a replica that starts during a partition. */
  #lastingRefusal(method: Method, request: unknown, context: CallContext): Error | undefined {
    const server = this.#server;
    const { withdrawn, readiness } = server;
    if (withdrawn.aborted && !method.isServedAfterWithdrawal(request, server, context))
      return readiness.refusal ?? withdrawn.reason;
    return readiness.refusal === undefined || method.isLocal(request, server, context) ? undefined : readiness.refusal;
  }

  /** Whether the call would wait at this stuck member, and its client can take it elsewhere. All other calls wait, as with etcd. */
  #isSentAway(method: Method, request: unknown, context: CallContext): boolean {
    const server = this.#server;
    const { sendingAway } = server.readiness;
    if (!sendingAway?.isStuck || (method.moves === "request" && request === undefined)) return false;
    const isServable =
      method.moves === "renewal" ? sendingAway.forwardsRenewals : method.isLocal(request, server, context);
    // A call with the token of a recent login has to wait for that entry, even if it needs nothing else from the cluster.
    if (isServable && !server.access.lacksLogin(context)) return false;
    return repeatsOften(method, context) || repeatsOnce(method, context);
  }

  /** The member cannot know whether the client has another member. So the attempts of a call must outlast a short fault. */
  #holdMs(method: Method, context: CallContext): number {
    const { env, electionMs, requestTimeoutMs } = this.#options;
    const leftMs = Math.max(0, (context.deadline ?? Number.POSITIVE_INFINITY) - env.now());
    return Math.ceil(Math.min(repeatsOften(method, context) ? electionMs : requestTimeoutMs, HELD_SHARE * leftMs));
  }

  /** Decides again after each heartbeat interval, and refuses the call when its time is over. */
  #hold(arrival: Arrival): void {
    const { env, heartbeatMs, stopping } = this.#options;
    const { method, request, context } = arrival;
    const until = env.now() + this.#holdMs(method, context);
    const wait = () => env.setTimer(decideAgain, Math.ceil(Math.min(heartbeatMs, Math.max(0, until - env.now()))));
    const decideAgain = (): void => {
      try {
        context.signal.throwIfAborted();
        const verdict = stopping.aborted ? stoppedBeforeStart : this.#decide(method, request, context);
        if (verdict !== "hold") arrival.proceed(verdict);
        else if (env.now() < until) wait();
        else arrival.fail(this.#server.readiness.sendingAway?.error);
      } catch (error) {
        arrival.fail(error);
      }
    };
    wait();
  }

  unary(handler: UnaryHandler): AnyHandler {
    const method = methodAt(handler.rpc.path);
    const requests = this.#options.observer?.unaryRequests;
    const act = (verdict: Verdict, request: unknown, context: CallContext, reply: Reply<unknown>): void => {
      if (verdict === "serve") {
        requests?.add(context.metadata(GO_CLIENT_VERSION));
        handler.handle(request, context, method.returnsPairs ? new CheckedReply(this.#server, reply) : reply);
      } else if (typeof verdict !== "string") throw verdict;
      else postpone(verdict, request, context, reply);
    };
    // Apart from `act`, so that a call that is served at once allocates no closure.
    const postpone = (verdict: Verdict, request: unknown, context: CallContext, reply: Reply<unknown>): void => {
      const proceed = (next: Verdict): void => act(next, request, context, reply);
      if (verdict === "hold") this.#hold({ method, request, context, proceed, fail: (error) => reply.fail(error) });
      else this.#leader.wait(context, reply, () => proceed(this.#decide(method, request, context)));
    };
    return {
      ...handler,
      handle: (request, context, reply) => {
        context.isMovable = method.moves === "step" && repeatsOften(method, context);
        act(this.#decide(method, request, context), request, context, reply);
      },
    };
  }

  stream(handler: StreamHandler): AnyHandler {
    const method = methodAt(handler.rpc.path);
    const requests = this.#options.observer?.streamRequests;
    return {
      ...handler,
      open: (responses, context) => {
        const verdict = this.#decide(method, undefined, context);
        if (typeof verdict !== "string") return refuseStream(responses, verdict);
        requests?.add(context.metadata(GO_CLIENT_VERSION));
        const opened = this.#leader.stream(responses, context, (guarded) => handler.open(guarded, context));
        const receiver = this.#track(method, responses, context, verdict === "hold").wrap(opened);
        return method.moves === "request" ? this.#admitRequest(method, responses, context, receiver) : receiver;
      },
    };
  }

  /** Ends the stream when the member can no longer serve it. A stream that is held gets what the member has until then. */
  #track(method: Method, responses: ResponseStream<unknown>, context: CallContext, isHeld: boolean): StreamLife {
    const server = this.#server;
    let timer: Timer | undefined;
    const life = new StreamLife(() => {
      this.#streams.delete(stream);
      timer?.cancel();
      unsubscribe?.();
    });
    const stream: OpenStream = {
      method,
      context,
      end(error) {
        responses.end(error);
        life.end();
      },
      interrupt: (error) => life.interrupt(responses, error),
    };
    this.#streams.add(stream);
    const dependsOnStore = method.dependsOnStore(undefined, server, context);
    const unsubscribe = dependsOnStore ? server.onCorrupt(() => stream.end(errors.corrupt)) : undefined;
    if (isHeld) {
      const endIfStillHeld = (): void => {
        const { sendingAway } = server.readiness;
        if (sendingAway && this.#isSentAway(method, undefined, context)) stream.interrupt(sendingAway.error);
      };
      timer = this.#options.env.setTimer(endIfStillHeld, this.#holdMs(method, context));
    }
    return life;
  }

  /** Only the request of a range stream shows whether it needs the cluster. */
  #admitRequest(
    method: Method,
    responses: ResponseStream<unknown>,
    context: CallContext,
    receiver: RequestReceiver<unknown>,
  ): RequestReceiver<unknown> {
    context.isMovable = repeatsOften(method, context);
    const fail = (error: unknown): void => responses.end(error as Error);
    return {
      request: (request) => {
        // If the stream awaits a leader, `LeaderGuard` already holds its responses.
        const proceed = (verdict: Verdict): void =>
          typeof verdict === "string" ? receiver.request(request) : fail(verdict);
        const verdict = this.#decide(method, request, context);
        if (verdict === "hold") this.#hold({ method, request, context, proceed, fail });
        else proceed(verdict);
      },
      halfClosed: () => receiver.halfClosed(),
      drained: () => receiver.drained(),
      closed: () => receiver.closed(),
    };
  }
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
