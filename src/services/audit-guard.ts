import type { AuthenticateRequest, ResponseHeader } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ProposalListener } from "../api/call-limits.ts";
import { ApiError, Code, errors, Refusal } from "../api/errors.ts";
import { nameText } from "../api/key-text.ts";
import { isReadOnly } from "../api/read-only.ts";
import type { AnyHandler, CallContext, Reply, StreamHandler, UnaryHandler } from "../api/rpc.ts";
import type { AuditOrigin, AuditTrail } from "../member/audit/audit-trail.ts";
import { addRequest } from "../member/audit/fields.ts";
import type { Server } from "../member/server.ts";
import type { AuditLine } from "../platform/logging/audit-line.ts";

/** By message, because locks and elections change the code. */
const DENIALS: ReadonlySet<string> = new Set(
  (
    ["permissionDenied", "userEmpty", "invalidAuthToken", "oldAuthRevision", "authFailed", "noPasswordUser"] as const
  ).map((name) => errors[name].message),
);
const isDenial = (error: unknown): boolean => error instanceof ApiError && DENIALS.has(error.message);

/** After these codes, a change may still be made. */
const UNDECIDED: ReadonlySet<number> = new Set([Code.Canceled, Code.DeadlineExceeded, Code.Unavailable]);
/** Other reads get a line only if they are denied. */
const ADMINISTRATIVE_READS = /^(Hash|HashKV|(User|Role)(Get|List))$/;

/** Writes the audit lines of calls, except for those that `AuditTrail` has written when their change was applied. */
export function guardAudit(server: Server, handlers: readonly AnyHandler[]): readonly AnyHandler[] {
  const { audit } = server;
  if (audit === undefined) return handlers;
  return handlers.map((handler) => {
    if (handler.rpc.service === rpcs.HealthCheck.service) return handler;
    return handler.kind === "unary" ? guardUnary(server, audit, handler) : guardStream(server, handler);
  });
}

function guardUnary(server: Server, audit: AuditTrail, handler: UnaryHandler): AnyHandler {
  const { path, method } = handler.rpc;
  const isAdministrative = ADMINISTRATIVE_READS.test(method);
  return {
    ...handler,
    handle(request, context, reply) {
      const isQuiet = !isAdministrative && isReadOnly(path, request);
      const call = new AuditedCall(server, audit, method, isQuiet, request, context, reply);
      context.proposalListener = call;
      try {
        handler.handle(request, context, call);
      } catch (error) {
        call.record(error);
        throw error;
      }
    },
  };
}

class AuditedCall implements Reply<unknown>, ProposalListener {
  readonly #server: Server;
  readonly #audit: AuditTrail;
  readonly #operation: string;
  readonly #isQuiet: boolean;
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

  record(error: unknown, response?: Response): void {
    if (this.#origin !== undefined) this.#audit.ended(this.#origin);
    if (this.#isQuiet ? !isDenial(error) : error === undefined && this.#origin?.isRecorded) return;
    const line = lineOf(this.#origin ?? originOf(this.#server, this.#context, this.#operation), error);
    line.revision = response?.header?.revision || undefined;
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

/** Records backups, and streams that end with a denial. */
function guardStream(server: Server, handler: StreamHandler): AnyHandler {
  const { method } = handler.rpc;
  const isBackup = method === rpcs.MaintenanceSnapshot.method;
  return {
    ...handler,
    open(responses, context) {
      // The token may expire before the stream ends.
      const origin = originOf(server, context, method);
      let lastRequest = {};
      const record = (error: unknown): void => {
        if (origin.isRecorded || !(isBackup || isDenial(error))) return;
        origin.isRecorded = true;
        auditCall(server, context, method, lastRequest, error, origin.user);
      };
      const audited: typeof responses = {
        send: (response) => responses.send(response),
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

/** Writes the line of a request on a stream. `user` is the text of a name that was found earlier. */
export function auditCall(
  server: Server,
  context: CallContext,
  operation: string,
  request: object,
  error: unknown,
  user = "",
): void {
  if (server.audit === undefined) return;
  const line = lineOf(originOf(server, context, operation), error);
  if (user !== "") line.user = user;
  addRequest(line, request);
  server.audit.output.write(line);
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
  const outcome = isDenial(error) ? "denied" : isUndecided ? "unknown" : "failed";
  return { user, address, operation, outcome, error: nameText(error.message) };
}
