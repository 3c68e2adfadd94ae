// Made by scripts/generate/generate-wire.ts from proto/*.proto. Do not edit.
import { decode } from "../codec.ts";
import { base64Of, type JsonEncoder, JsonObject, piecesOf } from "../json-encoder.ts";
import * as authpb from "./authpb.ts";
import * as etcdserverpb from "./etcdserverpb.ts";
import * as health from "./health.ts";
import * as mvccpb from "./mvccpb.ts";
import * as quoratepb from "./quoratepb.ts";
import * as v3electionpb from "./v3electionpb.ts";
import * as v3lockpb from "./v3lockpb.ts";

function etcdserverpbRangeRequestSortOrder(value: number): string {
  switch (value) {
    case 0:
      return '"NONE"';
    case 1:
      return '"ASCEND"';
    case 2:
      return '"DESCEND"';
    default:
      return String(value);
  }
}

function etcdserverpbRangeRequestSortTarget(value: number): string {
  switch (value) {
    case 0:
      return '"KEY"';
    case 1:
      return '"VERSION"';
    case 2:
      return '"CREATE"';
    case 3:
      return '"MOD"';
    case 4:
      return '"VALUE"';
    default:
      return String(value);
  }
}

function etcdserverpbAlarmRequestAlarmAction(value: number): string {
  switch (value) {
    case 0:
      return '"GET"';
    case 1:
      return '"ACTIVATE"';
    case 2:
      return '"DEACTIVATE"';
    default:
      return String(value);
  }
}

function etcdserverpbAlarmType(value: number): string {
  switch (value) {
    case 0:
      return '"NONE"';
    case 1:
      return '"NOSPACE"';
    case 2:
      return '"CORRUPT"';
    default:
      return String(value);
  }
}

function etcdserverpbDowngradeRequestDowngradeAction(value: number): string {
  switch (value) {
    case 0:
      return '"VALIDATE"';
    case 1:
      return '"ENABLE"';
    case 2:
      return '"CANCEL"';
    default:
      return String(value);
  }
}

function grpcHealthV1HealthCheckResponseServingStatus(value: number): string {
  switch (value) {
    case 0:
      return '"UNKNOWN"';
    case 1:
      return '"SERVING"';
    case 2:
      return '"NOT_SERVING"';
    case 3:
      return '"SERVICE_UNKNOWN"';
    default:
      return String(value);
  }
}

function etcdserverpbCompareCompareResult(value: number): string {
  switch (value) {
    case 0:
      return '"EQUAL"';
    case 1:
      return '"GREATER"';
    case 2:
      return '"LESS"';
    case 3:
      return '"NOT_EQUAL"';
    default:
      return String(value);
  }
}

function etcdserverpbCompareCompareTarget(value: number): string {
  switch (value) {
    case 0:
      return '"VERSION"';
    case 1:
      return '"CREATE"';
    case 2:
      return '"MOD"';
    case 3:
      return '"VALUE"';
    case 4:
      return '"LEASE"';
    default:
      return String(value);
  }
}

function etcdserverpbWatchCreateRequestFilterType(value: number): string {
  switch (value) {
    case 0:
      return '"NOPUT"';
    case 1:
      return '"NODELETE"';
    default:
      return String(value);
  }
}

function mvccpbEventEventType(value: number): string {
  switch (value) {
    case 0:
      return '"PUT"';
    case 1:
      return '"DELETE"';
    default:
      return String(value);
  }
}

function authpbPermissionType(value: number): string {
  switch (value) {
    case 0:
      return '"READ"';
    case 1:
      return '"WRITE"';
    case 2:
      return '"READWRITE"';
    default:
      return String(value);
  }
}

function* etcdserverpbRangeRequest(m: etcdserverpb.RangeRequest, object: JsonObject): Generator<string> {
  if (m.key.length > 0) yield object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.rangeEnd.length > 0) yield object.field('"range_end":') + `"${btoa(m.rangeEnd)}"`;
  if (m.limit !== 0) yield object.field('"limit":') + `"${m.limit}"`;
  if (m.revision !== 0) yield object.field('"revision":') + `"${m.revision}"`;
  if (m.sortOrder !== 0) yield object.field('"sort_order":') + etcdserverpbRangeRequestSortOrder(m.sortOrder);
  if (m.sortTarget !== 0) yield object.field('"sort_target":') + etcdserverpbRangeRequestSortTarget(m.sortTarget);
  if (m.serializable) yield object.field('"serializable":') + JSON.stringify(m.serializable);
  if (m.keysOnly) yield object.field('"keys_only":') + JSON.stringify(m.keysOnly);
  if (m.countOnly) yield object.field('"count_only":') + JSON.stringify(m.countOnly);
  if (m.minModRevision !== 0) yield object.field('"min_mod_revision":') + `"${m.minModRevision}"`;
  if (m.maxModRevision !== 0) yield object.field('"max_mod_revision":') + `"${m.maxModRevision}"`;
  if (m.minCreateRevision !== 0) yield object.field('"min_create_revision":') + `"${m.minCreateRevision}"`;
  if (m.maxCreateRevision !== 0) yield object.field('"max_create_revision":') + `"${m.maxCreateRevision}"`;
}

function* etcdserverpbRangeResponse(m: etcdserverpb.RangeResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.kvs) yield object.element('"kvs":') + mvccpbKeyValue(decode(mvccpb.KeyValue, v));
  if (m.more) yield object.field('"more":') + JSON.stringify(m.more);
  if (m.count !== 0) yield object.field('"count":') + `"${m.count}"`;
}

function* etcdserverpbPutRequest(m: etcdserverpb.PutRequest, object: JsonObject): Generator<string> {
  if (m.key.length > 0) yield object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.value.length > 0) yield object.field('"value":') + `"${base64Of(m.value)}"`;
  if (m.lease !== 0n) yield object.field('"lease":') + `"${m.lease}"`;
  if (m.prevKv) yield object.field('"prev_kv":') + JSON.stringify(m.prevKv);
  if (m.ignoreValue) yield object.field('"ignore_value":') + JSON.stringify(m.ignoreValue);
  if (m.ignoreLease) yield object.field('"ignore_lease":') + JSON.stringify(m.ignoreLease);
}

function* etcdserverpbPutResponse(m: etcdserverpb.PutResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.prevKv.length > 0) yield object.field('"prev_kv":') + mvccpbKeyValue(decode(mvccpb.KeyValue, m.prevKv));
}

function* etcdserverpbDeleteRangeRequest(m: etcdserverpb.DeleteRangeRequest, object: JsonObject): Generator<string> {
  if (m.key.length > 0) yield object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.rangeEnd.length > 0) yield object.field('"range_end":') + `"${btoa(m.rangeEnd)}"`;
  if (m.prevKv) yield object.field('"prev_kv":') + JSON.stringify(m.prevKv);
}

function* etcdserverpbDeleteRangeResponse(m: etcdserverpb.DeleteRangeResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.deleted !== 0) yield object.field('"deleted":') + `"${m.deleted}"`;
  for (const v of m.prevKvs) yield object.element('"prev_kvs":') + mvccpbKeyValue(decode(mvccpb.KeyValue, v));
}

function* etcdserverpbTxnRequest(m: etcdserverpb.TxnRequest, object: JsonObject): Generator<string> {
  for (const v of m.compare) yield object.element('"compare":') + etcdserverpbCompare(v);
  for (const v of m.success) {
    yield object.element('"success":');
    yield* piecesOf(etcdserverpbRequestOp, v);
  }
  for (const v of m.failure) {
    yield object.element('"failure":');
    yield* piecesOf(etcdserverpbRequestOp, v);
  }
}

function* etcdserverpbTxnResponse(m: etcdserverpb.TxnResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.succeeded) yield object.field('"succeeded":') + JSON.stringify(m.succeeded);
  for (const v of m.responses) {
    yield object.element('"responses":');
    yield* piecesOf(etcdserverpbResponseOp, v);
  }
}

function* etcdserverpbCompactionRequest(m: etcdserverpb.CompactionRequest, object: JsonObject): Generator<string> {
  if (m.revision !== 0) yield object.field('"revision":') + `"${m.revision}"`;
  if (m.physical) yield object.field('"physical":') + JSON.stringify(m.physical);
}

function* etcdserverpbCompactionResponse(m: etcdserverpb.CompactionResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbRangeStreamResponse(m: etcdserverpb.RangeStreamResponse, object: JsonObject): Generator<string> {
  if (m.rangeResponse !== undefined) {
    yield object.field('"range_response":');
    yield* piecesOf(etcdserverpbRangeResponse, m.rangeResponse);
  }
}

function* etcdserverpbWatchRequest(m: etcdserverpb.WatchRequest, object: JsonObject): Generator<string> {
  if (m.requestUnion?.kind === "createRequest") {
    yield object.field('"create_request":');
    yield* piecesOf(etcdserverpbWatchCreateRequest, m.requestUnion.value);
  }
  if (m.requestUnion?.kind === "cancelRequest")
    yield object.field('"cancel_request":') + etcdserverpbWatchCancelRequest(m.requestUnion.value);
  if (m.requestUnion?.kind === "progressRequest")
    yield object.field('"progress_request":') + etcdserverpbWatchProgressRequest(m.requestUnion.value);
}

function* etcdserverpbWatchResponse(m: etcdserverpb.WatchResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.watchId !== 0n) yield object.field('"watch_id":') + `"${m.watchId}"`;
  if (m.created) yield object.field('"created":') + JSON.stringify(m.created);
  if (m.canceled) yield object.field('"canceled":') + JSON.stringify(m.canceled);
  if (m.compactRevision !== 0) yield object.field('"compact_revision":') + `"${m.compactRevision}"`;
  if (m.cancelReason.length > 0) yield object.field('"cancel_reason":') + JSON.stringify(m.cancelReason);
  if (m.fragment) yield object.field('"fragment":') + JSON.stringify(m.fragment);
  for (const v of m.events) yield object.element('"events":') + mvccpbEvent(decode(mvccpb.Event, v));
}

function* etcdserverpbLeaseGrantRequest(m: etcdserverpb.LeaseGrantRequest, object: JsonObject): Generator<string> {
  if (m.TTL !== 0) yield object.field('"TTL":') + `"${m.TTL}"`;
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
}

function* etcdserverpbLeaseGrantResponse(m: etcdserverpb.LeaseGrantResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
  if (m.TTL !== 0) yield object.field('"TTL":') + `"${m.TTL}"`;
  if (m.error.length > 0) yield object.field('"error":') + JSON.stringify(m.error);
}

function* etcdserverpbLeaseRevokeRequest(m: etcdserverpb.LeaseRevokeRequest, object: JsonObject): Generator<string> {
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
}

function* etcdserverpbLeaseRevokeResponse(m: etcdserverpb.LeaseRevokeResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbLeaseKeepAliveRequest(
  m: etcdserverpb.LeaseKeepAliveRequest,
  object: JsonObject,
): Generator<string> {
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
}

function* etcdserverpbLeaseKeepAliveResponse(
  m: etcdserverpb.LeaseKeepAliveResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
  if (m.TTL !== 0) yield object.field('"TTL":') + `"${m.TTL}"`;
}

function* etcdserverpbLeaseTimeToLiveRequest(
  m: etcdserverpb.LeaseTimeToLiveRequest,
  object: JsonObject,
): Generator<string> {
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
  if (m.keys) yield object.field('"keys":') + JSON.stringify(m.keys);
}

function* etcdserverpbLeaseTimeToLiveResponse(
  m: etcdserverpb.LeaseTimeToLiveResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
  if (m.TTL !== 0) yield object.field('"TTL":') + `"${m.TTL}"`;
  if (m.grantedTTL !== 0) yield object.field('"grantedTTL":') + `"${m.grantedTTL}"`;
  for (const v of m.keys) yield object.element('"keys":') + `"${btoa(v)}"`;
}

function* etcdserverpbLeaseLeasesRequest(_m: etcdserverpb.LeaseLeasesRequest, _object: JsonObject): Generator<string> {}

function* etcdserverpbLeaseLeasesResponse(m: etcdserverpb.LeaseLeasesResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.leases) yield object.element('"leases":') + etcdserverpbLeaseStatus(v);
}

function* etcdserverpbMemberAddRequest(m: etcdserverpb.MemberAddRequest, object: JsonObject): Generator<string> {
  for (const v of m.peerURLs) yield object.element('"peerURLs":') + JSON.stringify(v);
  if (m.isLearner) yield object.field('"isLearner":') + JSON.stringify(m.isLearner);
}

function* etcdserverpbMemberAddResponse(m: etcdserverpb.MemberAddResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.member !== undefined) {
    yield object.field('"member":');
    yield* piecesOf(etcdserverpbMember, m.member);
  }
  for (const v of m.members) {
    yield object.element('"members":');
    yield* piecesOf(etcdserverpbMember, v);
  }
}

function* etcdserverpbMemberRemoveRequest(m: etcdserverpb.MemberRemoveRequest, object: JsonObject): Generator<string> {
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
}

function* etcdserverpbMemberRemoveResponse(
  m: etcdserverpb.MemberRemoveResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.members) {
    yield object.element('"members":');
    yield* piecesOf(etcdserverpbMember, v);
  }
}

function* etcdserverpbMemberUpdateRequest(m: etcdserverpb.MemberUpdateRequest, object: JsonObject): Generator<string> {
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
  for (const v of m.peerURLs) yield object.element('"peerURLs":') + JSON.stringify(v);
}

function* etcdserverpbMemberUpdateResponse(
  m: etcdserverpb.MemberUpdateResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.members) {
    yield object.element('"members":');
    yield* piecesOf(etcdserverpbMember, v);
  }
}

function* etcdserverpbMemberListRequest(m: etcdserverpb.MemberListRequest, object: JsonObject): Generator<string> {
  if (m.linearizable) yield object.field('"linearizable":') + JSON.stringify(m.linearizable);
}

function* etcdserverpbMemberListResponse(m: etcdserverpb.MemberListResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.members) {
    yield object.element('"members":');
    yield* piecesOf(etcdserverpbMember, v);
  }
}

function* etcdserverpbMemberPromoteRequest(
  m: etcdserverpb.MemberPromoteRequest,
  object: JsonObject,
): Generator<string> {
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
}

function* etcdserverpbMemberPromoteResponse(
  m: etcdserverpb.MemberPromoteResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.members) {
    yield object.element('"members":');
    yield* piecesOf(etcdserverpbMember, v);
  }
}

function* etcdserverpbAlarmRequest(m: etcdserverpb.AlarmRequest, object: JsonObject): Generator<string> {
  if (m.action !== 0) yield object.field('"action":') + etcdserverpbAlarmRequestAlarmAction(m.action);
  if (m.memberID !== 0n) yield object.field('"memberID":') + `"${m.memberID}"`;
  if (m.alarm !== 0) yield object.field('"alarm":') + etcdserverpbAlarmType(m.alarm);
}

function* etcdserverpbAlarmResponse(m: etcdserverpb.AlarmResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.alarms) yield object.element('"alarms":') + etcdserverpbAlarmMember(v);
}

function* etcdserverpbStatusRequest(m: etcdserverpb.StatusRequest, object: JsonObject): Generator<string> {
  if (m.withTimeline) yield object.field('"withTimeline":') + JSON.stringify(m.withTimeline);
}

function* etcdserverpbStatusResponse(m: etcdserverpb.StatusResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.version.length > 0) yield object.field('"version":') + JSON.stringify(m.version);
  if (m.dbSize !== 0) yield object.field('"dbSize":') + `"${m.dbSize}"`;
  if (m.leader !== 0n) yield object.field('"leader":') + `"${m.leader}"`;
  if (m.raftIndex !== 0) yield object.field('"raftIndex":') + `"${m.raftIndex}"`;
  if (m.raftTerm !== 0) yield object.field('"raftTerm":') + `"${m.raftTerm}"`;
  if (m.raftAppliedIndex !== 0) yield object.field('"raftAppliedIndex":') + `"${m.raftAppliedIndex}"`;
  for (const v of m.errors) yield object.element('"errors":') + JSON.stringify(v);
  if (m.dbSizeInUse !== 0) yield object.field('"dbSizeInUse":') + `"${m.dbSizeInUse}"`;
  if (m.isLearner) yield object.field('"isLearner":') + JSON.stringify(m.isLearner);
  if (m.storageVersion.length > 0) yield object.field('"storageVersion":') + JSON.stringify(m.storageVersion);
  if (m.dbSizeQuota !== 0) yield object.field('"dbSizeQuota":') + `"${m.dbSizeQuota}"`;
  if (m.downgradeInfo !== undefined)
    yield object.field('"downgradeInfo":') + etcdserverpbDowngradeInfo(m.downgradeInfo);
  if (m.timeline.length > 0) yield object.field('"timeline":') + JSON.stringify(m.timeline);
}

function* etcdserverpbDefragmentRequest(_m: etcdserverpb.DefragmentRequest, _object: JsonObject): Generator<string> {}

function* etcdserverpbDefragmentResponse(m: etcdserverpb.DefragmentResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbHashRequest(_m: etcdserverpb.HashRequest, _object: JsonObject): Generator<string> {}

function* etcdserverpbHashResponse(m: etcdserverpb.HashResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.hash !== 0) yield object.field('"hash":') + JSON.stringify(m.hash);
}

function* etcdserverpbHashKVRequest(m: etcdserverpb.HashKVRequest, object: JsonObject): Generator<string> {
  if (m.revision !== 0) yield object.field('"revision":') + `"${m.revision}"`;
}

function* etcdserverpbHashKVResponse(m: etcdserverpb.HashKVResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.hash !== 0) yield object.field('"hash":') + JSON.stringify(m.hash);
  if (m.compactRevision !== 0) yield object.field('"compact_revision":') + `"${m.compactRevision}"`;
  if (m.hashRevision !== 0) yield object.field('"hash_revision":') + `"${m.hashRevision}"`;
}

function* etcdserverpbSnapshotRequest(_m: etcdserverpb.SnapshotRequest, _object: JsonObject): Generator<string> {}

function* etcdserverpbSnapshotResponse(m: etcdserverpb.SnapshotResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.remainingBytes !== 0) yield object.field('"remaining_bytes":') + `"${m.remainingBytes}"`;
  if (m.blob.length > 0) yield object.field('"blob":') + `"${base64Of(m.blob)}"`;
  if (m.version.length > 0) yield object.field('"version":') + JSON.stringify(m.version);
}

function* etcdserverpbMoveLeaderRequest(m: etcdserverpb.MoveLeaderRequest, object: JsonObject): Generator<string> {
  if (m.targetID !== 0n) yield object.field('"targetID":') + `"${m.targetID}"`;
}

function* etcdserverpbMoveLeaderResponse(m: etcdserverpb.MoveLeaderResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbDowngradeRequest(m: etcdserverpb.DowngradeRequest, object: JsonObject): Generator<string> {
  if (m.action !== 0) yield object.field('"action":') + etcdserverpbDowngradeRequestDowngradeAction(m.action);
  if (m.version.length > 0) yield object.field('"version":') + JSON.stringify(m.version);
}

function* etcdserverpbDowngradeResponse(m: etcdserverpb.DowngradeResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.version.length > 0) yield object.field('"version":') + JSON.stringify(m.version);
}

function* etcdserverpbAuthEnableRequest(_m: etcdserverpb.AuthEnableRequest, _object: JsonObject): Generator<string> {}

function* etcdserverpbAuthEnableResponse(m: etcdserverpb.AuthEnableResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthDisableRequest(_m: etcdserverpb.AuthDisableRequest, _object: JsonObject): Generator<string> {}

function* etcdserverpbAuthDisableResponse(m: etcdserverpb.AuthDisableResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthStatusRequest(_m: etcdserverpb.AuthStatusRequest, _object: JsonObject): Generator<string> {}

function* etcdserverpbAuthStatusResponse(m: etcdserverpb.AuthStatusResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.enabled) yield object.field('"enabled":') + JSON.stringify(m.enabled);
  if (m.authRevision !== 0) yield object.field('"authRevision":') + `"${m.authRevision}"`;
}

function* etcdserverpbAuthenticateRequest(m: etcdserverpb.AuthenticateRequest, object: JsonObject): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
  if (m.password.length > 0) yield object.field('"password":') + JSON.stringify(m.password);
}

function* etcdserverpbAuthenticateResponse(
  m: etcdserverpb.AuthenticateResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.token.length > 0) yield object.field('"token":') + JSON.stringify(m.token);
}

function* etcdserverpbAuthUserAddRequest(m: etcdserverpb.AuthUserAddRequest, object: JsonObject): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
  if (m.password.length > 0) yield object.field('"password":') + JSON.stringify(m.password);
  if (m.options !== undefined) yield object.field('"options":') + authpbUserAddOptions(m.options);
  if (m.hashedPassword.length > 0) yield object.field('"hashedPassword":') + JSON.stringify(m.hashedPassword);
}

function* etcdserverpbAuthUserAddResponse(m: etcdserverpb.AuthUserAddResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthUserGetRequest(m: etcdserverpb.AuthUserGetRequest, object: JsonObject): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
}

function* etcdserverpbAuthUserGetResponse(m: etcdserverpb.AuthUserGetResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.roles) yield object.element('"roles":') + JSON.stringify(v);
}

function* etcdserverpbAuthUserListRequest(
  _m: etcdserverpb.AuthUserListRequest,
  _object: JsonObject,
): Generator<string> {}

function* etcdserverpbAuthUserListResponse(
  m: etcdserverpb.AuthUserListResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.users) yield object.element('"users":') + JSON.stringify(v);
}

function* etcdserverpbAuthUserDeleteRequest(
  m: etcdserverpb.AuthUserDeleteRequest,
  object: JsonObject,
): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
}

function* etcdserverpbAuthUserDeleteResponse(
  m: etcdserverpb.AuthUserDeleteResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthUserChangePasswordRequest(
  m: etcdserverpb.AuthUserChangePasswordRequest,
  object: JsonObject,
): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
  if (m.password.length > 0) yield object.field('"password":') + JSON.stringify(m.password);
  if (m.hashedPassword.length > 0) yield object.field('"hashedPassword":') + JSON.stringify(m.hashedPassword);
}

function* etcdserverpbAuthUserChangePasswordResponse(
  m: etcdserverpb.AuthUserChangePasswordResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthUserGrantRoleRequest(
  m: etcdserverpb.AuthUserGrantRoleRequest,
  object: JsonObject,
): Generator<string> {
  if (m.user.length > 0) yield object.field('"user":') + JSON.stringify(m.user);
  if (m.role.length > 0) yield object.field('"role":') + JSON.stringify(m.role);
}

function* etcdserverpbAuthUserGrantRoleResponse(
  m: etcdserverpb.AuthUserGrantRoleResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthUserRevokeRoleRequest(
  m: etcdserverpb.AuthUserRevokeRoleRequest,
  object: JsonObject,
): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
  if (m.role.length > 0) yield object.field('"role":') + JSON.stringify(m.role);
}

function* etcdserverpbAuthUserRevokeRoleResponse(
  m: etcdserverpb.AuthUserRevokeRoleResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthRoleAddRequest(m: etcdserverpb.AuthRoleAddRequest, object: JsonObject): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
}

function* etcdserverpbAuthRoleAddResponse(m: etcdserverpb.AuthRoleAddResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthRoleGetRequest(m: etcdserverpb.AuthRoleGetRequest, object: JsonObject): Generator<string> {
  if (m.role.length > 0) yield object.field('"role":') + JSON.stringify(m.role);
}

function* etcdserverpbAuthRoleGetResponse(m: etcdserverpb.AuthRoleGetResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.perm) yield object.element('"perm":') + authpbPermission(v);
}

function* etcdserverpbAuthRoleListRequest(
  _m: etcdserverpb.AuthRoleListRequest,
  _object: JsonObject,
): Generator<string> {}

function* etcdserverpbAuthRoleListResponse(
  m: etcdserverpb.AuthRoleListResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  for (const v of m.roles) yield object.element('"roles":') + JSON.stringify(v);
}

function* etcdserverpbAuthRoleDeleteRequest(
  m: etcdserverpb.AuthRoleDeleteRequest,
  object: JsonObject,
): Generator<string> {
  if (m.role.length > 0) yield object.field('"role":') + JSON.stringify(m.role);
}

function* etcdserverpbAuthRoleDeleteResponse(
  m: etcdserverpb.AuthRoleDeleteResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthRoleGrantPermissionRequest(
  m: etcdserverpb.AuthRoleGrantPermissionRequest,
  object: JsonObject,
): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
  if (m.perm !== undefined) yield object.field('"perm":') + authpbPermission(m.perm);
}

function* etcdserverpbAuthRoleGrantPermissionResponse(
  m: etcdserverpb.AuthRoleGrantPermissionResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* etcdserverpbAuthRoleRevokePermissionRequest(
  m: etcdserverpb.AuthRoleRevokePermissionRequest,
  object: JsonObject,
): Generator<string> {
  if (m.role.length > 0) yield object.field('"role":') + JSON.stringify(m.role);
  if (m.key.length > 0) yield object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.rangeEnd.length > 0) yield object.field('"range_end":') + `"${btoa(m.rangeEnd)}"`;
}

function* etcdserverpbAuthRoleRevokePermissionResponse(
  m: etcdserverpb.AuthRoleRevokePermissionResponse,
  object: JsonObject,
): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* grpcHealthV1HealthCheckRequest(m: health.HealthCheckRequest, object: JsonObject): Generator<string> {
  if (m.service.length > 0) yield object.field('"service":') + JSON.stringify(m.service);
}

function* grpcHealthV1HealthCheckResponse(m: health.HealthCheckResponse, object: JsonObject): Generator<string> {
  if (m.status !== 0) yield object.field('"status":') + grpcHealthV1HealthCheckResponseServingStatus(m.status);
}

function* quoratepbUsageRequest(_m: quoratepb.UsageRequest, _object: JsonObject): Generator<string> {}

function* quoratepbUsageResponse(m: quoratepb.UsageResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.periodMs !== 0) yield object.field('"period_ms":') + `"${m.periodMs}"`;
  for (const v of m.clients) yield object.element('"clients":') + quoratepbUsageRow(v);
  for (const v of m.prefixes) yield object.element('"prefixes":') + quoratepbUsageRow(v);
}

function* v3electionpbCampaignRequest(m: v3electionpb.CampaignRequest, object: JsonObject): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + `"${btoa(m.name)}"`;
  if (m.lease !== 0n) yield object.field('"lease":') + `"${m.lease}"`;
  if (m.value.length > 0) yield object.field('"value":') + `"${base64Of(m.value)}"`;
}

function* v3electionpbCampaignResponse(m: v3electionpb.CampaignResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.leader !== undefined) yield object.field('"leader":') + v3electionpbLeaderKey(m.leader);
}

function* v3electionpbProclaimRequest(m: v3electionpb.ProclaimRequest, object: JsonObject): Generator<string> {
  if (m.leader !== undefined) yield object.field('"leader":') + v3electionpbLeaderKey(m.leader);
  if (m.value.length > 0) yield object.field('"value":') + `"${base64Of(m.value)}"`;
}

function* v3electionpbProclaimResponse(m: v3electionpb.ProclaimResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* v3electionpbLeaderRequest(m: v3electionpb.LeaderRequest, object: JsonObject): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + `"${btoa(m.name)}"`;
}

function* v3electionpbLeaderResponse(m: v3electionpb.LeaderResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.kv !== undefined) yield object.field('"kv":') + mvccpbKeyValue(m.kv);
}

function* v3electionpbResignRequest(m: v3electionpb.ResignRequest, object: JsonObject): Generator<string> {
  if (m.leader !== undefined) yield object.field('"leader":') + v3electionpbLeaderKey(m.leader);
}

function* v3electionpbResignResponse(m: v3electionpb.ResignResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function* v3lockpbLockRequest(m: v3lockpb.LockRequest, object: JsonObject): Generator<string> {
  if (m.name.length > 0) yield object.field('"name":') + `"${btoa(m.name)}"`;
  if (m.lease !== 0n) yield object.field('"lease":') + `"${m.lease}"`;
}

function* v3lockpbLockResponse(m: v3lockpb.LockResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
  if (m.key.length > 0) yield object.field('"key":') + `"${btoa(m.key)}"`;
}

function* v3lockpbUnlockRequest(m: v3lockpb.UnlockRequest, object: JsonObject): Generator<string> {
  if (m.key.length > 0) yield object.field('"key":') + `"${btoa(m.key)}"`;
}

function* v3lockpbUnlockResponse(m: v3lockpb.UnlockResponse, object: JsonObject): Generator<string> {
  if (m.header !== undefined) yield object.field('"header":') + etcdserverpbResponseHeader(m.header);
}

function etcdserverpbResponseHeader(m: etcdserverpb.ResponseHeader): string {
  const object = new JsonObject();
  let text = "";
  if (m.clusterId !== 0n) text += object.field('"cluster_id":') + `"${m.clusterId}"`;
  if (m.memberId !== 0n) text += object.field('"member_id":') + `"${m.memberId}"`;
  if (m.revision !== 0) text += object.field('"revision":') + `"${m.revision}"`;
  if (m.raftTerm !== 0) text += object.field('"raft_term":') + `"${m.raftTerm}"`;
  return text + object.end();
}

function mvccpbKeyValue(m: mvccpb.KeyValue): string {
  const object = new JsonObject();
  let text = "";
  if (m.key.length > 0) text += object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.createRevision !== 0) text += object.field('"create_revision":') + `"${m.createRevision}"`;
  if (m.modRevision !== 0) text += object.field('"mod_revision":') + `"${m.modRevision}"`;
  if (m.version !== 0) text += object.field('"version":') + `"${m.version}"`;
  if (m.value.length > 0) text += object.field('"value":') + `"${base64Of(m.value)}"`;
  if (m.lease !== 0n) text += object.field('"lease":') + `"${m.lease}"`;
  return text + object.end();
}

function etcdserverpbCompare(m: etcdserverpb.Compare): string {
  const object = new JsonObject();
  let text = "";
  if (m.result !== 0) text += object.field('"result":') + etcdserverpbCompareCompareResult(m.result);
  if (m.target !== 0) text += object.field('"target":') + etcdserverpbCompareCompareTarget(m.target);
  if (m.key.length > 0) text += object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.targetUnion?.kind === "version") text += object.field('"version":') + `"${m.targetUnion.value}"`;
  if (m.targetUnion?.kind === "createRevision") text += object.field('"create_revision":') + `"${m.targetUnion.value}"`;
  if (m.targetUnion?.kind === "modRevision") text += object.field('"mod_revision":') + `"${m.targetUnion.value}"`;
  if (m.targetUnion?.kind === "value") text += object.field('"value":') + `"${base64Of(m.targetUnion.value)}"`;
  if (m.targetUnion?.kind === "lease") text += object.field('"lease":') + `"${m.targetUnion.value}"`;
  if (m.rangeEnd.length > 0) text += object.field('"range_end":') + `"${btoa(m.rangeEnd)}"`;
  return text + object.end();
}

function* etcdserverpbRequestOp(m: etcdserverpb.RequestOp, object: JsonObject): Generator<string> {
  if (m.request?.kind === "requestRange") {
    yield object.field('"request_range":');
    yield* piecesOf(etcdserverpbRangeRequest, m.request.value);
  }
  if (m.request?.kind === "requestPut") {
    yield object.field('"request_put":');
    yield* piecesOf(etcdserverpbPutRequest, m.request.value);
  }
  if (m.request?.kind === "requestDeleteRange") {
    yield object.field('"request_delete_range":');
    yield* piecesOf(etcdserverpbDeleteRangeRequest, m.request.value);
  }
  if (m.request?.kind === "requestTxn") {
    yield object.field('"request_txn":');
    yield* piecesOf(etcdserverpbTxnRequest, m.request.value);
  }
}

function* etcdserverpbResponseOp(m: etcdserverpb.ResponseOp, object: JsonObject): Generator<string> {
  if (m.response?.kind === "responseRange") {
    yield object.field('"response_range":');
    yield* piecesOf(etcdserverpbRangeResponse, m.response.value);
  }
  if (m.response?.kind === "responsePut") {
    yield object.field('"response_put":');
    yield* piecesOf(etcdserverpbPutResponse, m.response.value);
  }
  if (m.response?.kind === "responseDeleteRange") {
    yield object.field('"response_delete_range":');
    yield* piecesOf(etcdserverpbDeleteRangeResponse, m.response.value);
  }
  if (m.response?.kind === "responseTxn") {
    yield object.field('"response_txn":');
    yield* piecesOf(etcdserverpbTxnResponse, m.response.value);
  }
}

function* etcdserverpbWatchCreateRequest(m: etcdserverpb.WatchCreateRequest, object: JsonObject): Generator<string> {
  if (m.key.length > 0) yield object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.rangeEnd.length > 0) yield object.field('"range_end":') + `"${btoa(m.rangeEnd)}"`;
  if (m.startRevision !== 0) yield object.field('"start_revision":') + `"${m.startRevision}"`;
  if (m.progressNotify) yield object.field('"progress_notify":') + JSON.stringify(m.progressNotify);
  for (const v of m.filters) yield object.element('"filters":') + etcdserverpbWatchCreateRequestFilterType(v);
  if (m.prevKv) yield object.field('"prev_kv":') + JSON.stringify(m.prevKv);
  if (m.watchId !== 0n) yield object.field('"watch_id":') + `"${m.watchId}"`;
  if (m.fragment) yield object.field('"fragment":') + JSON.stringify(m.fragment);
}

function etcdserverpbWatchCancelRequest(m: etcdserverpb.WatchCancelRequest): string {
  const object = new JsonObject();
  let text = "";
  if (m.watchId !== 0n) text += object.field('"watch_id":') + `"${m.watchId}"`;
  return text + object.end();
}

function etcdserverpbWatchProgressRequest(_m: etcdserverpb.WatchProgressRequest): string {
  const object = new JsonObject();
  let text = "";
  return text + object.end();
}

function mvccpbEvent(m: mvccpb.Event): string {
  const object = new JsonObject();
  let text = "";
  if (m.type !== 0) text += object.field('"type":') + mvccpbEventEventType(m.type);
  if (m.kv.length > 0) text += object.field('"kv":') + mvccpbKeyValue(decode(mvccpb.KeyValue, m.kv));
  if (m.prevKv.length > 0) text += object.field('"prev_kv":') + mvccpbKeyValue(decode(mvccpb.KeyValue, m.prevKv));
  return text + object.end();
}

function etcdserverpbLeaseStatus(m: etcdserverpb.LeaseStatus): string {
  const object = new JsonObject();
  let text = "";
  if (m.ID !== 0n) text += object.field('"ID":') + `"${m.ID}"`;
  return text + object.end();
}

function* etcdserverpbMember(m: etcdserverpb.Member, object: JsonObject): Generator<string> {
  if (m.ID !== 0n) yield object.field('"ID":') + `"${m.ID}"`;
  if (m.name.length > 0) yield object.field('"name":') + JSON.stringify(m.name);
  for (const v of m.peerURLs) yield object.element('"peerURLs":') + JSON.stringify(v);
  for (const v of m.clientURLs) yield object.element('"clientURLs":') + JSON.stringify(v);
  if (m.isLearner) yield object.field('"isLearner":') + JSON.stringify(m.isLearner);
  if (m.isReplica) yield object.field('"isReplica":') + JSON.stringify(m.isReplica);
}

function etcdserverpbAlarmMember(m: etcdserverpb.AlarmMember): string {
  const object = new JsonObject();
  let text = "";
  if (m.memberID !== 0n) text += object.field('"memberID":') + `"${m.memberID}"`;
  if (m.alarm !== 0) text += object.field('"alarm":') + etcdserverpbAlarmType(m.alarm);
  return text + object.end();
}

function etcdserverpbDowngradeInfo(m: etcdserverpb.DowngradeInfo): string {
  const object = new JsonObject();
  let text = "";
  if (m.enabled) text += object.field('"enabled":') + JSON.stringify(m.enabled);
  if (m.targetVersion.length > 0) text += object.field('"targetVersion":') + JSON.stringify(m.targetVersion);
  return text + object.end();
}

function authpbUserAddOptions(m: authpb.UserAddOptions): string {
  const object = new JsonObject();
  let text = "";
  if (m.noPassword) text += object.field('"no_password":') + JSON.stringify(m.noPassword);
  return text + object.end();
}

function authpbPermission(m: authpb.Permission): string {
  const object = new JsonObject();
  let text = "";
  if (m.permType !== 0) text += object.field('"permType":') + authpbPermissionType(m.permType);
  if (m.key.length > 0) text += object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.rangeEnd.length > 0) text += object.field('"range_end":') + `"${btoa(m.rangeEnd)}"`;
  return text + object.end();
}

function quoratepbUsageRow(m: quoratepb.UsageRow): string {
  const object = new JsonObject();
  let text = "";
  if (m.path.length > 0) text += object.field('"path":') + `"${btoa(m.path)}"`;
  if (m.requests !== 0) text += object.field('"requests":') + `"${m.requests}"`;
  if (m.receivedBytes !== 0) text += object.field('"received_bytes":') + `"${m.receivedBytes}"`;
  if (m.sentBytes !== 0) text += object.field('"sent_bytes":') + `"${m.sentBytes}"`;
  if (m.timeMs !== 0) text += object.field('"time_ms":') + `"${m.timeMs}"`;
  if (m.delayMs !== 0) text += object.field('"delay_ms":') + `"${m.delayMs}"`;
  if (m.watches !== 0) text += object.field('"watches":') + `"${m.watches}"`;
  if (m.leases !== 0) text += object.field('"leases":') + `"${m.leases}"`;
  if (m.method.length > 0) text += object.field('"method":') + JSON.stringify(m.method);
  if (m.prefix.length > 0) text += object.field('"prefix":') + `"${btoa(m.prefix)}"`;
  return text + object.end();
}

function v3electionpbLeaderKey(m: v3electionpb.LeaderKey): string {
  const object = new JsonObject();
  let text = "";
  if (m.name.length > 0) text += object.field('"name":') + `"${btoa(m.name)}"`;
  if (m.key.length > 0) text += object.field('"key":') + `"${btoa(m.key)}"`;
  if (m.rev !== 0) text += object.field('"rev":') + `"${m.rev}"`;
  if (m.lease !== 0n) text += object.field('"lease":') + `"${m.lease}"`;
  return text + object.end();
}

/** The encoders of requests and responses, by the names in `jsonMethods`. */
export const jsonEncoders: Readonly<Record<string, JsonEncoder<never>>> = {
  "etcdserverpb.RangeRequest": etcdserverpbRangeRequest,
  "etcdserverpb.RangeResponse": etcdserverpbRangeResponse,
  "etcdserverpb.PutRequest": etcdserverpbPutRequest,
  "etcdserverpb.PutResponse": etcdserverpbPutResponse,
  "etcdserverpb.DeleteRangeRequest": etcdserverpbDeleteRangeRequest,
  "etcdserverpb.DeleteRangeResponse": etcdserverpbDeleteRangeResponse,
  "etcdserverpb.TxnRequest": etcdserverpbTxnRequest,
  "etcdserverpb.TxnResponse": etcdserverpbTxnResponse,
  "etcdserverpb.CompactionRequest": etcdserverpbCompactionRequest,
  "etcdserverpb.CompactionResponse": etcdserverpbCompactionResponse,
  "etcdserverpb.RangeStreamResponse": etcdserverpbRangeStreamResponse,
  "etcdserverpb.WatchRequest": etcdserverpbWatchRequest,
  "etcdserverpb.WatchResponse": etcdserverpbWatchResponse,
  "etcdserverpb.LeaseGrantRequest": etcdserverpbLeaseGrantRequest,
  "etcdserverpb.LeaseGrantResponse": etcdserverpbLeaseGrantResponse,
  "etcdserverpb.LeaseRevokeRequest": etcdserverpbLeaseRevokeRequest,
  "etcdserverpb.LeaseRevokeResponse": etcdserverpbLeaseRevokeResponse,
  "etcdserverpb.LeaseKeepAliveRequest": etcdserverpbLeaseKeepAliveRequest,
  "etcdserverpb.LeaseKeepAliveResponse": etcdserverpbLeaseKeepAliveResponse,
  "etcdserverpb.LeaseTimeToLiveRequest": etcdserverpbLeaseTimeToLiveRequest,
  "etcdserverpb.LeaseTimeToLiveResponse": etcdserverpbLeaseTimeToLiveResponse,
  "etcdserverpb.LeaseLeasesRequest": etcdserverpbLeaseLeasesRequest,
  "etcdserverpb.LeaseLeasesResponse": etcdserverpbLeaseLeasesResponse,
  "etcdserverpb.MemberAddRequest": etcdserverpbMemberAddRequest,
  "etcdserverpb.MemberAddResponse": etcdserverpbMemberAddResponse,
  "etcdserverpb.MemberRemoveRequest": etcdserverpbMemberRemoveRequest,
  "etcdserverpb.MemberRemoveResponse": etcdserverpbMemberRemoveResponse,
  "etcdserverpb.MemberUpdateRequest": etcdserverpbMemberUpdateRequest,
  "etcdserverpb.MemberUpdateResponse": etcdserverpbMemberUpdateResponse,
  "etcdserverpb.MemberListRequest": etcdserverpbMemberListRequest,
  "etcdserverpb.MemberListResponse": etcdserverpbMemberListResponse,
  "etcdserverpb.MemberPromoteRequest": etcdserverpbMemberPromoteRequest,
  "etcdserverpb.MemberPromoteResponse": etcdserverpbMemberPromoteResponse,
  "etcdserverpb.AlarmRequest": etcdserverpbAlarmRequest,
  "etcdserverpb.AlarmResponse": etcdserverpbAlarmResponse,
  "etcdserverpb.StatusRequest": etcdserverpbStatusRequest,
  "etcdserverpb.StatusResponse": etcdserverpbStatusResponse,
  "etcdserverpb.DefragmentRequest": etcdserverpbDefragmentRequest,
  "etcdserverpb.DefragmentResponse": etcdserverpbDefragmentResponse,
  "etcdserverpb.HashRequest": etcdserverpbHashRequest,
  "etcdserverpb.HashResponse": etcdserverpbHashResponse,
  "etcdserverpb.HashKVRequest": etcdserverpbHashKVRequest,
  "etcdserverpb.HashKVResponse": etcdserverpbHashKVResponse,
  "etcdserverpb.SnapshotRequest": etcdserverpbSnapshotRequest,
  "etcdserverpb.SnapshotResponse": etcdserverpbSnapshotResponse,
  "etcdserverpb.MoveLeaderRequest": etcdserverpbMoveLeaderRequest,
  "etcdserverpb.MoveLeaderResponse": etcdserverpbMoveLeaderResponse,
  "etcdserverpb.DowngradeRequest": etcdserverpbDowngradeRequest,
  "etcdserverpb.DowngradeResponse": etcdserverpbDowngradeResponse,
  "etcdserverpb.AuthEnableRequest": etcdserverpbAuthEnableRequest,
  "etcdserverpb.AuthEnableResponse": etcdserverpbAuthEnableResponse,
  "etcdserverpb.AuthDisableRequest": etcdserverpbAuthDisableRequest,
  "etcdserverpb.AuthDisableResponse": etcdserverpbAuthDisableResponse,
  "etcdserverpb.AuthStatusRequest": etcdserverpbAuthStatusRequest,
  "etcdserverpb.AuthStatusResponse": etcdserverpbAuthStatusResponse,
  "etcdserverpb.AuthenticateRequest": etcdserverpbAuthenticateRequest,
  "etcdserverpb.AuthenticateResponse": etcdserverpbAuthenticateResponse,
  "etcdserverpb.AuthUserAddRequest": etcdserverpbAuthUserAddRequest,
  "etcdserverpb.AuthUserAddResponse": etcdserverpbAuthUserAddResponse,
  "etcdserverpb.AuthUserGetRequest": etcdserverpbAuthUserGetRequest,
  "etcdserverpb.AuthUserGetResponse": etcdserverpbAuthUserGetResponse,
  "etcdserverpb.AuthUserListRequest": etcdserverpbAuthUserListRequest,
  "etcdserverpb.AuthUserListResponse": etcdserverpbAuthUserListResponse,
  "etcdserverpb.AuthUserDeleteRequest": etcdserverpbAuthUserDeleteRequest,
  "etcdserverpb.AuthUserDeleteResponse": etcdserverpbAuthUserDeleteResponse,
  "etcdserverpb.AuthUserChangePasswordRequest": etcdserverpbAuthUserChangePasswordRequest,
  "etcdserverpb.AuthUserChangePasswordResponse": etcdserverpbAuthUserChangePasswordResponse,
  "etcdserverpb.AuthUserGrantRoleRequest": etcdserverpbAuthUserGrantRoleRequest,
  "etcdserverpb.AuthUserGrantRoleResponse": etcdserverpbAuthUserGrantRoleResponse,
  "etcdserverpb.AuthUserRevokeRoleRequest": etcdserverpbAuthUserRevokeRoleRequest,
  "etcdserverpb.AuthUserRevokeRoleResponse": etcdserverpbAuthUserRevokeRoleResponse,
  "etcdserverpb.AuthRoleAddRequest": etcdserverpbAuthRoleAddRequest,
  "etcdserverpb.AuthRoleAddResponse": etcdserverpbAuthRoleAddResponse,
  "etcdserverpb.AuthRoleGetRequest": etcdserverpbAuthRoleGetRequest,
  "etcdserverpb.AuthRoleGetResponse": etcdserverpbAuthRoleGetResponse,
  "etcdserverpb.AuthRoleListRequest": etcdserverpbAuthRoleListRequest,
  "etcdserverpb.AuthRoleListResponse": etcdserverpbAuthRoleListResponse,
  "etcdserverpb.AuthRoleDeleteRequest": etcdserverpbAuthRoleDeleteRequest,
  "etcdserverpb.AuthRoleDeleteResponse": etcdserverpbAuthRoleDeleteResponse,
  "etcdserverpb.AuthRoleGrantPermissionRequest": etcdserverpbAuthRoleGrantPermissionRequest,
  "etcdserverpb.AuthRoleGrantPermissionResponse": etcdserverpbAuthRoleGrantPermissionResponse,
  "etcdserverpb.AuthRoleRevokePermissionRequest": etcdserverpbAuthRoleRevokePermissionRequest,
  "etcdserverpb.AuthRoleRevokePermissionResponse": etcdserverpbAuthRoleRevokePermissionResponse,
  "health.HealthCheckRequest": grpcHealthV1HealthCheckRequest,
  "health.HealthCheckResponse": grpcHealthV1HealthCheckResponse,
  "quoratepb.UsageRequest": quoratepbUsageRequest,
  "quoratepb.UsageResponse": quoratepbUsageResponse,
  "v3electionpb.CampaignRequest": v3electionpbCampaignRequest,
  "v3electionpb.CampaignResponse": v3electionpbCampaignResponse,
  "v3electionpb.ProclaimRequest": v3electionpbProclaimRequest,
  "v3electionpb.ProclaimResponse": v3electionpbProclaimResponse,
  "v3electionpb.LeaderRequest": v3electionpbLeaderRequest,
  "v3electionpb.LeaderResponse": v3electionpbLeaderResponse,
  "v3electionpb.ResignRequest": v3electionpbResignRequest,
  "v3electionpb.ResignResponse": v3electionpbResignResponse,
  "v3lockpb.LockRequest": v3lockpbLockRequest,
  "v3lockpb.LockResponse": v3lockpbLockResponse,
  "v3lockpb.UnlockRequest": v3lockpbUnlockRequest,
  "v3lockpb.UnlockResponse": v3lockpbUnlockResponse,
};
