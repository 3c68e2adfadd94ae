/**
 * The gRPC status codes. The errors below have the codes and messages of etcd. Messages are part of the API, because
 * clients compare them.
 */
export const Code = {
  OK: 0,
  Canceled: 1,
  Unknown: 2,
  InvalidArgument: 3,
  DeadlineExceeded: 4,
  NotFound: 5,
  AlreadyExists: 6,
  PermissionDenied: 7,
  ResourceExhausted: 8,
  FailedPrecondition: 9,
  Aborted: 10,
  OutOfRange: 11,
  Unimplemented: 12,
  Internal: 13,
  Unavailable: 14,
  DataLoss: 15,
  Unauthenticated: 16,
} as const;
export type Code = (typeof Code)[keyof typeof Code];

export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly code: Code;
  constructor(code: Code, message: string) {
    super(message);
    this.code = code;
  }
}

/** Marks a call that had no effect, for errors whose code and message do not say so. */
export class Refusal extends ApiError {}

/** The member starts or stops. The gRPC server makes the client repeat the call at another member. */
export class NotReady extends Refusal {}

/** The member has withdrawn, or is a replica that starts during a partition. That can last for hours. */
export class CannotServe extends NotReady {}

/** The member is stuck, and another one may serve. Only clients that repeat the call get this error. They keep their connection. */
export class SentAway extends Refusal {}

/** The trailer of a Refusal has the value "true". Clients of etcd ignore it. */
export const REFUSAL_TRAILER = "quorate-refused";

/** With this metadata, a call says that its client reads that trailer, and chooses another member by itself. */
export const READS_REFUSALS = "quorate-reads-refusals";
/** Its value if the client has no other endpoint. */
export const ONLY_ENDPOINT = "only-endpoint";

/** etcd's Go client sends this metadata with every call. */
export const GO_CLIENT_VERSION = "client-api-version";

const nameOfCode = new Map<number, string>(Object.entries(Code).map(([name, code]) => [code, name]));

/** Formats an error as Go's gRPC library does. Clients get this text as the reason of a canceled watch. */
export function statusText({ code, message }: ApiError): string {
  return `rpc error: code = ${nameOfCode.get(code)} desc = ${message}`;
}

const error = (code: Code, message: string): ApiError => new ApiError(code, message);

export const errors = {
  emptyKey: error(Code.InvalidArgument, "etcdserver: key is not provided"),
  keyNotFound: error(Code.InvalidArgument, "etcdserver: key not found"),
  valueProvided: error(Code.InvalidArgument, "etcdserver: value is provided"),
  leaseProvided: error(Code.InvalidArgument, "etcdserver: lease is provided"),
  tooManyOps: error(Code.InvalidArgument, "etcdserver: too many operations in txn request"),
  duplicateKey: error(Code.InvalidArgument, "etcdserver: duplicate key given in txn request"),
  invalidClientApiVersion: error(Code.InvalidArgument, "etcdserver: invalid client api version"),
  rangeStreamSorted: error(Code.Unimplemented, "RangeStream does not support custom sort orders"),
  rangeStreamFiltered: error(Code.Unimplemented, "RangeStream does not support revision filters"),
  invalidSortOption: error(Code.InvalidArgument, "etcdserver: invalid sort option"),
  requestTooLarge: error(Code.InvalidArgument, "etcdserver: request is too large"),
  memberBadUrls: error(Code.InvalidArgument, "etcdserver: given member URLs are invalid"),
  compacted: error(Code.OutOfRange, "etcdserver: mvcc: required revision has been compacted"),
  futureRevision: error(Code.OutOfRange, "etcdserver: mvcc: required revision is a future revision"),
  leaseTtlTooLarge: error(Code.OutOfRange, "etcdserver: too large lease TTL"),
  noSpace: error(Code.ResourceExhausted, "etcdserver: mvcc: database space exceeded"),
  tooManyRequests: error(Code.Unknown, "etcdserver: too many requests"),
  leaseNotFound: error(Code.NotFound, "etcdserver: requested lease not found"),
  leaseExists: error(Code.FailedPrecondition, "etcdserver: lease already exists"),
  memberNotFound: error(Code.NotFound, "etcdserver: member not found"),
  memberExists: error(Code.FailedPrecondition, "etcdserver: member ID already exist"),
  peerUrlExists: error(Code.FailedPrecondition, "etcdserver: Peer URLs already exists"),
  memberNotLearner: error(Code.FailedPrecondition, "etcdserver: can only promote a learner member"),
  learnerNotReady: error(
    Code.FailedPrecondition,
    "etcdserver: can only promote a learner member which is in sync with leader",
  ),
  tooManyLearners: error(Code.FailedPrecondition, "etcdserver: too many learner members in cluster"),
  notEnoughStartedMembers: error(Code.Unknown, "etcdserver: re-configuration failed due to not enough started members"),
  /** etcd crashes on such a request. */
  unknownAlarmAction: error(Code.InvalidArgument, "etcdserver: unknown alarm action"),
  /** Members of etcd crash when they apply an alarm of unknown type. */
  unknownAlarmType: error(Code.InvalidArgument, "etcdserver: unknown alarm type"),
  downgradeWrongFormat: error(Code.InvalidArgument, "etcdserver: wrong downgrade target version format"),
  downgradeInvalidTarget: error(Code.InvalidArgument, "etcdserver: invalid downgrade target version"),
  downgradeNoClusterVersion: error(Code.FailedPrecondition, "etcdserver: cluster version not found during downgrade"),
  downgradeInProgress: error(Code.FailedPrecondition, "etcdserver: cluster has a downgrade job in progress"),
  downgradeNotInflight: error(Code.FailedPrecondition, "etcdserver: no inflight downgrade job"),
  unknownDowngradeAction: error(Code.Unknown, "etcdserver: unknown method"),
  userEmpty: error(Code.InvalidArgument, "etcdserver: user name is empty"),
  roleEmpty: error(Code.InvalidArgument, "etcdserver: role name is empty"),
  authFailed: error(Code.InvalidArgument, "etcdserver: authentication failed, invalid user ID or password"),
  permissionNotGiven: error(Code.InvalidArgument, "etcdserver: permission not given"),
  invalidAuthManagement: error(Code.InvalidArgument, "etcdserver: invalid auth management"),
  oldAuthRevision: error(Code.InvalidArgument, "etcdserver: revision of auth store is old"),
  rootUserMissing: error(Code.FailedPrecondition, "etcdserver: root user does not exist"),
  rootRoleMissing: error(Code.FailedPrecondition, "etcdserver: root user does not have root role"),
  userExists: error(Code.FailedPrecondition, "etcdserver: user name already exists"),
  userNotFound: error(Code.FailedPrecondition, "etcdserver: user name not found"),
  roleExists: error(Code.FailedPrecondition, "etcdserver: role name already exists"),
  roleNotFound: error(Code.FailedPrecondition, "etcdserver: role name not found"),
  roleNotGranted: error(Code.FailedPrecondition, "etcdserver: role is not granted to the user"),
  permissionNotGranted: error(Code.FailedPrecondition, "etcdserver: permission is not granted to the role"),
  authNotEnabled: error(Code.FailedPrecondition, "etcdserver: authentication is not enabled"),
  permissionDenied: error(Code.PermissionDenied, "etcdserver: permission denied"),
  invalidAuthToken: error(Code.Unauthenticated, "etcdserver: invalid auth token"),
  /** Also the answer to a password that is not in base64, as in etcd. */
  noPasswordUser: error(Code.Unknown, "auth: authentication failed, password was given for no password user"),
  verifyOnly: error(Code.Unknown, "auth: token signing attempted with verify-only key"),
  noLeader: error(Code.Unavailable, "etcdserver: no leader"),
  /** Only Quorate has this error. The member has a leader, but its disk or its link is stuck. */
  noProgress: error(Code.Unavailable, "etcdserver: this member makes no progress"),
  notLeader: error(Code.FailedPrecondition, "etcdserver: not leader"),
  badLeaderTransferee: error(Code.FailedPrecondition, "etcdserver: bad leader transferee"),
  timeoutLeaderTransfer: error(Code.Unknown, "etcdserver: request timed out, leader transfer took too long"),
  leaderChanged: error(Code.Unavailable, "etcdserver: leader changed"),
  notCapable: error(Code.FailedPrecondition, "etcdserver: not capable"),
  stopped: error(Code.Unavailable, "etcdserver: server stopped"),
  timeout: error(Code.Unavailable, "etcdserver: request timed out"),
  timeoutLeaderFailure: error(
    Code.Unavailable,
    "etcdserver: request timed out, possibly due to previous leader failure",
  ),
  timeoutConnectionLost: error(Code.Unavailable, "etcdserver: request timed out, possibly due to connection lost"),
  timeoutWaitApplied: error(
    Code.Unavailable,
    "etcdserver: request timed out, waiting for the applied index took too long",
  ),
  unhealthy: error(Code.Unavailable, "etcdserver: unhealthy cluster"),
  corrupt: error(Code.DataLoss, "etcdserver: corrupt cluster"),
  damagedData: error(
    Code.DataLoss,
    "quorate: this member has damaged data, which it tries to repair: retry, or use another member",
  ),
  notSupportedForLearner: error(Code.FailedPrecondition, "etcdserver: rpc not supported for learner"),
  deadlineExceeded: error(Code.DeadlineExceeded, "context deadline exceeded"),
  canceled: error(Code.Canceled, "context canceled"),
} as const;

/** For a method that the API does not have, with the message of grpc-go. */
export function unknownMethod(service: string, method: string): ApiError {
  return error(Code.Unimplemented, `unknown method ${method} for service ${service}`);
}

export function messageTooLarge(bytes: number, limit: number): ApiError {
  return error(Code.ResourceExhausted, `grpc: received message larger than max (${bytes} vs. ${limit})`);
}

/** A stopping member did not start the call, so the client can send it to another member. */
export const stoppedBeforeStart = new NotReady(errors.stopped.code, errors.stopped.message);
