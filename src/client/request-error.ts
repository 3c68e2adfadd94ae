import { Code, errors, REFUSAL_TRAILER } from "../api/errors.ts";
import { type CallError, grpcErrorText } from "./channel.ts";

/** Names of the gRPC status codes, such as `Unavailable`. */
export type CodeName = Exclude<keyof typeof Code, "OK">;

/** Names of the errors that etcd's API defines, such as `leaseNotFound`. */
export type Reason = keyof typeof errors;

const codeNames = new Map<number, CodeName>(
  Object.entries(Code).flatMap(([name, code]) => (name === "OK" ? [] : [[code, name as CodeName]])),
);
const reasons = new Map(Object.entries(errors).map(([reason, { message }]) => [message, reason as Reason]));
// Maintenance calls of etcd 3.5 return the error of its library.
reasons.set("auth: invalid auth token", "invalidAuthToken");

/** A request that failed. */
export class RequestError extends Error {
  override readonly name: string = "RequestError";
  readonly code: CodeName;
  /** The error of etcd's API, if it is one of those. */
  readonly reason: Reason | undefined;
  /** Whether a request that changes data may have taken effect nevertheless. */
  readonly mayBeApplied: boolean;

  constructor(code: CodeName, message: string, mayBeApplied = false) {
    super(message);
    this.code = code;
    this.reason = reasons.get(message);
    this.mayBeApplied = mayBeApplied;
  }

  /** @internal */
  with({ mayBeApplied }: Pick<RequestError, "mayBeApplied">): RequestError {
    return mayBeApplied === this.mayBeApplied ? this : new RequestError(this.code, this.message, mayBeApplied);
  }
}

/** A watch needs history from before `compactRevision`, which is gone. */
export class CompactedError extends RequestError {
  override readonly name = "CompactedError";
  readonly compactRevision: number;

  constructor(compactRevision: number) {
    super("OutOfRange", errors.compacted.message);
    this.compactRevision = compactRevision;
  }
}

/**
 * A watch cannot continue, because the cluster has gone back or was replaced, as after a restore. Changes that the watch has
 * returned may be undone. Read the keys again, and start a new watch.
 */
export class HistoryChangedError extends RequestError {
  override readonly name = "HistoryChangedError";

  constructor(message: string) {
    super("FailedPrecondition", message);
  }
}

export function clientClosed(): RequestError {
  return new RequestError("Canceled", "the client is closed");
}

/** None of the host names exists, and the client has never been connected. Not retried, because it is probably a typo. */
export class UnknownHostsError extends RequestError {}

/** Codes of errors after which a member may have carried out a request, or still may. */
const UNCERTAIN: ReadonlySet<CodeName> = new Set([
  "Unavailable",
  "DeadlineExceeded",
  "Canceled",
  "Internal",
  "Unknown",
  "Aborted",
  // A full store reports some writes as failed that it has accepted.
  "ResourceExhausted",
]);
/** Members refuse these requests before they replicate them. */
const REFUSED: ReadonlySet<Reason> = new Set([
  "noLeader",
  "noProgress",
  "tooManyRequests",
  "noPasswordUser",
  "verifyOnly",
  "notSupportedForLearner",
]);
const TOO_LARGE = /message larger than max/;
/** etcd's leader refuses proposals with this text while it hands over the leadership. */
const PROPOSAL_DROPPED = "raft proposal dropped";
/** grpc-js had no connection for the request, or HTTP/2 guarantees that the server has not processed it. */
const NOT_DELIVERED =
  /^(No connection established|Name resolution failed|Stream refused by server|Deadline exceeded.*([Ww]aiting for (LB pick|name resolution)))/;

/** Converts an error of gRPC. The result has no `mayBeApplied`, which is right for streams and reads. */
export function requestErrorOf(error: unknown): RequestError {
  if (error instanceof RequestError) return error;
  const message = grpcErrorText(error);
  if (message === PROPOSAL_DROPPED) return new RequestError("Unavailable", message);
  return new RequestError(codeNames.get((error as Partial<CallError>).code ?? Code.Unknown) ?? "Unknown", message);
}

/** Whether the member says that it has not begun the request. */
export const hasRefusalTrailer = ({ metadata }: Partial<CallError>): boolean =>
  metadata?.get(REFUSAL_TRAILER)?.[0] === "true";

/** Whether a member may have carried out a request that failed with this error of gRPC, or still may. */
export function mayBeCarriedOut(error: unknown): boolean {
  if (error instanceof RequestError) return error.mayBeApplied;
  const { code, reason, message } = requestErrorOf(error);
  if (!UNCERTAIN.has(code)) return false;
  // "server stopped" alone can also end a request that is in the log. etcd never sends the trailer.
  if (hasRefusalTrailer(error as Partial<CallError>)) return false;
  if (reason !== undefined) return !REFUSED.has(reason);
  return !(message === PROPOSAL_DROPPED || TOO_LARGE.test(message) || NOT_DELIVERED.test(message));
}

/** Whether the member has refused the request because it has no leader or makes no progress. Both can pass. */
export const isStuck = ({ reason }: RequestError): boolean => reason === "noLeader" || reason === "noProgress";

/** gRPC has no code of its own for a message above its limit. */
export const isAboveMessageLimit = ({ message }: RequestError): boolean => TOO_LARGE.test(message);

/** Rethrows the error of a small read. A busy member counts as unavailable, so that a watch or a lock tries again. */
export function throwBusyAsUnavailable(error: unknown): never {
  if (!(error instanceof RequestError) || isAboveMessageLimit(error)) throw error;
  const isBusy = error.code === "ResourceExhausted" || error.reason === "tooManyRequests";
  throw isBusy ? new RequestError("Unavailable", error.message) : error;
}

/** etcd's maintenance calls return the error of its library, which has no `reason`. */
export const isDenied = ({ reason, message }: RequestError): boolean =>
  reason === "permissionDenied" || message === "auth: permission denied";

/** The texts of grpc-js and Node for a connection that broke. */
const BROKEN_CONNECTION = /^(Connection dropped|Call cancelled|Received RST_STREAM|Write error|(read|write) E[A-Z]+)/;

/** Names the member in the error of a request that it did not answer. Returns other errors as they are. */
export function withMemberAddress(error: RequestError, address: string, timeoutMs: number): RequestError {
  const { code, reason, message, mayBeApplied } = error;
  // etcd reports the deadline of a request with the code Unknown if it notices it before the client.
  if (code === "DeadlineExceeded" || reason === "deadlineExceeded") {
    return new RequestError("DeadlineExceeded", `no answer from ${address} within ${timeoutMs} ms`, mayBeApplied);
  }
  if (!BROKEN_CONNECTION.test(message)) return error;
  return new RequestError(code, `no answer from ${address}: ${message}`, mayBeApplied);
}

/** Parses an error that a member sends as text, as the reason of a canceled watch. */
export function errorOfStatusText(text: string): RequestError {
  const [, code = "", message = text] = /^rpc error: code = (\w+) desc = (.*)$/s.exec(text) ?? [];
  return new RequestError(code in Code && code !== "OK" ? (code as CodeName) : "Unknown", message);
}
