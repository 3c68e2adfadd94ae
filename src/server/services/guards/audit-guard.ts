import type { AuthenticateRequest, ResponseHeader } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { ProposalListener } from "../../../api/call-limits.ts";
import type { DenialListener } from "../../../api/caller.ts";
import { ApiError, Code, errors, Refusal } from "../../../api/errors.ts";
import { nameText } from "../../../api/key-text.ts";
import { isReadOnly } from "../../../api/read-only.ts";
import type { AnyHandler, CallContext, Reply, StreamHandler, UnaryHandler } from "../../../api/rpc.ts";
import type { AuditLine } from "../../../platform/logging/audit-line.ts";
import type { AuditOrigin, AuditTrail } from "../../member/audit/audit-trail.ts";
import { addRequest, denialLine } from "../../member/audit/fields.ts";
import type { Server } from "../../member/server.ts";
import { AS_ROOT } from "../../state/auth/access.ts";
import { accessTo } from "./method-access.ts";

/** After these codes, a change may still be made. */
const UNDECIDED: ReadonlySet<number> = new Set([Code.Canceled, Code.DeadlineExceeded, Code.Unavailable]);
/** Monitoring calls these all the time. */
const POLLED: ReadonlySet<string> = new Set([rpcs.AuthAuthStatus.path, rpcs.UsageReport.path]);

/** Whether the method is for root, or about users. Other reads get a line only if they are denied. */
function isAdministrative({ path, service }: AnyHandler["rpc"], request: unknown): boolean {
  return (service === rpcs.AuthUserGet.service || accessTo(path)(request) === AS_ROOT) && !POLLED.has(path);
}

/** Writes the audit lines of calls, except for those that `AuditTrail` has written when their change was applied. */
export function guardAudit(server: Server, handlers: readonly AnyHandler[]): readonly AnyHandler[] {
  const { audit } = server;
  if (audit === undefined) return handlers;
  return handlers.map((handler) => {
    if (handler.rpc.service === rpcs.HealthCheck.service) return handler;
    return handler.kind === "unary" ? guardUnary(server, audit, handler) : guardStream(server, audit, handler);
  });
}

function guardUnary(server: Server, audit: AuditTrail, handler: UnaryHandler): AnyHandler {
  const { path, method } = handler.rpc;
  return {
    ...handler,
    handle(request, context, reply) {
      const isQuiet = isReadOnly(path, request) && !isAdministrative(handler.rpc, request);
      const call = new AuditedCall(server, audit, method, isQuiet, request, context, reply);
      context.proposalListener = call;
      context.denialListener = call;
      try {
        handler.handle(request, context, call);
      } catch (error) {
        call.record(error);
        throw error;
      }
    },
  };
}

class AuditedCall implements Reply<unknown>, ProposalListener, DenialListener {
  readonly #server: Server;
  readonly #audit: AuditTrail;
  readonly #operation: string;
  /** The end of the call gets no line. */
  #isQuiet: boolean;
  readonly #request: object;
  readonly #context: CallContext;
  readonly #reply: Reply<unknown>;
  #origin: AuditOrigin | undefined;

  constructor(
    server: Server,
    audit: AuditTrail,
    operation: string,
    isQuiet: boolean,
    request: object,
    context: CallContext,
    reply: Reply<unknown>,
  ) {
    this.#server = server;
    this.#audit = audit;
    this.#operation = operation;
    this.#isQuiet = isQuiet;
    this.#request = request;
    this.#context = context;
    this.#reply = reply;
  }

  /** The user is looked up now, because the command may end the token. */
  proposed(requestId: bigint): void {
    this.#origin ??= originOf(this.#server, this.#context, this.#operation);
    this.#audit.proposed(this.#origin, requestId);
  }

  withdrawn(): void {
    if (this.#origin !== undefined) this.#audit.forget(this.#origin);
  }

  succeed(response: unknown): void {
    this.record(undefined, response as Response);
    this.#reply.succeed(response);
  }

  fail(error: unknown): void {
    this.record(error);
    this.#reply.fail(error);
  }

  denied(error: Error): void {
    this.#isQuiet = true;
    this.#write(denialLine(this.#caller, error));
  }

  record(error: unknown, response?: Response): void {
    const origin = this.#origin;
    if (origin !== undefined) this.#audit.ended(origin);
    if (origin?.denial !== undefined) this.denied(origin.denial);
    if (this.#isQuiet || (error === undefined && origin?.isRecorded)) return;
    const line = lineOf(this.#caller, error);
    line.revision = response?.header?.revision || undefined;
    this.#write(line);
  }

  get #caller(): AuditOrigin {
    return this.#origin ?? originOf(this.#server, this.#context, this.#operation);
  }

  #write(line: AuditLine): void {
    if (this.#operation === rpcs.AuthAuthenticate.method) {
      // An unknown name may be a password that was typed into the wrong field.
      const { name } = this.#request as AuthenticateRequest;
      if (this.#server.state.auth.user(name) !== undefined) line.user = nameText(name);
    } else addRequest(line, this.#request);
    this.#audit.output.write(line);
  }
}

interface Response {
  readonly header?: ResponseHeader;
}

/** Records denials, and the end of an administrative stream, such as a backup. */
function guardStream(server: Server, audit: AuditTrail, handler: StreamHandler): AnyHandler {
  const isQuiet = !isAdministrative(handler.rpc, undefined);
  return {
    ...handler,
    open(responses, context) {
      // The token may expire before the stream ends.
      const origin = originOf(server, context, handler.rpc.method);
      let lastRequest = {};
      context.denialListener = {
        denied(error, request = lastRequest, name = "") {
          origin.isRecorded = true;
          const user = nameText(name) || origin.user || nameText(server.access.nameOf(context));
          audit.writeRequest(denialLine({ ...origin, user }, error), request);
        },
      };
      const record = (error: unknown): void => {
        if (origin.isRecorded || isQuiet) return;
        origin.isRecorded = true;
        audit.writeRequest(lineOf(origin, error), lastRequest);
      };
      const audited: typeof responses = {
        send: (response, restBytes) => responses.send(response, restBytes),
        get writable() {
          return responses.writable;
        },
        end(error) {
          record(error);
          responses.end(error);
        },
      };
      const receiver = handler.open(audited, context);
      return {
        request(message) {
          lastRequest = message;
          try {
            receiver.request(message);
          } catch (error) {
            record(error);
            throw error;
          }
        },
        halfClosed: () => receiver.halfClosed(),
        drained: () => receiver.drained(),
        closed() {
          record(errors.canceled);
          receiver.closed();
        },
      };
    },
  };
}

function originOf({ access }: Server, context: CallContext, operation: string): AuditOrigin {
  const name = access.nameOf(context);
  return { user: name && nameText(name), address: context.peer, operation, awaited: undefined, isRecorded: false };
}

function lineOf({ user, address, operation }: AuditOrigin, error: unknown): AuditLine {
  if (error === undefined) return { user, address, operation, outcome: "ok" };
  // The message of a bug may contain anything.
  if (!(error instanceof ApiError)) return { user, address, operation, outcome: "unknown", error: "internal error" };
  const isUndecided = UNDECIDED.has(error.code) && !(error instanceof Refusal) && error !== errors.noLeader;
  const outcome = isUndecided ? "unknown" : "failed";
  return { user, address, operation, outcome, error: nameText(error.message) };
}
