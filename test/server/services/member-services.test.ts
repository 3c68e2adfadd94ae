import { readFileSync } from "node:fs";
import { beforeEach, describe, expect, it } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { HealthCheckResponseServingStatus } from "../../../proto/generated/health.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { errors } from "../../../src/api/errors.ts";
import { type AnyHandler, IGNORE_REQUESTS, type Rpc, stream, unary } from "../../../src/api/rpc.ts";
import { QUORATE_VERSION } from "../../../src/platform/version.ts";
import { clusterService } from "../../../src/server/services/cluster.ts";
import { guardAdmission } from "../../../src/server/services/guards/admission.ts";
import { healthService } from "../../../src/server/services/health.ts";
import { maintenanceService } from "../../../src/server/services/maintenance.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { FakeServer, fullHeader, invoke, MEMBER_ID } from "./fake-server.ts";
import { context, FakeCall, openWatch, serviceOptions } from "./stream-harness.ts";

const env = new FakeEnv();
let fake: FakeServer;
let maintenance: AnyHandler[];
beforeEach(async () => {
  fake = await FakeServer.open();
  maintenance = maintenanceService(fake.server, serviceOptions());
});

const alarm = (action: number, type: number, memberID = MEMBER_ID) => ({ action, alarm: type, memberID });

describe("Cluster", () => {
  it("H-3: MemberList is linearizable on request; its header has no revision", async () => {
    fake.members.push({ id: 5n, name: "", peerURLs: ["http://p2", "http://p3"], clientURLs: [], role: "learner" });
    const local = await invoke(clusterService(fake.server), rpcs.ClusterMemberList, {});
    expect(fake.asked).toEqual([]);
    expect(local.header).toEqual(fullHeader(0));
    expect(local.members).toEqual([
      {
        ID: MEMBER_ID,
        name: "one",
        peerURLs: ["http://p1"],
        clientURLs: ["http://c1"],
        isLearner: false,
        isReplica: false,
      },
      { ID: 5n, name: "", peerURLs: ["http://p2", "http://p3"], clientURLs: [], isLearner: true, isReplica: false },
    ]);
    fake.barrierError = errors.timeout;
    const linearizable = invoke(clusterService(fake.server), rpcs.ClusterMemberList, { linearizable: true });
    await expect(linearizable).rejects.toBe(errors.timeout);
  });
});

describe("Cluster: changes", () => {
  const one = {
    ID: MEMBER_ID,
    name: "one",
    peerURLs: ["http://p1"],
    clientURLs: ["http://c1"],
    isLearner: false,
    isReplica: false,
  };
  const two = { ID: 5n, name: "", peerURLs: ["http://a:1"], clientURLs: [], isLearner: true, isReplica: false };

  it("H-3: the response has all members, after an addition also the new one, and no revision", async () => {
    const asked: unknown[] = [];
    const record = <T>(result: T, ...call: unknown[]): T => {
      asked.push(call);
      return result;
    };
    const { server } = await FakeServer.open({
      add: async (urls, isLearner) =>
        record({ header: undefined, member: two, members: [one, two] }, "add", urls, isLearner),
      remove: async (id) => record([one], "remove", id),
      update: async (id, urls) => record([one, two], "update", id, urls),
      promote: async (id) => record([two], "promote", id),
    });
    const handlers = clusterService(server);
    const header = fullHeader(0);
    const add = { peerURLs: [" http://b:2", "http://a:1"], isLearner: true };
    expect(await invoke(handlers, rpcs.ClusterMemberAdd, add)).toEqual({ header, member: two, members: [one, two] });
    expect(await invoke(handlers, rpcs.ClusterMemberRemove, { ID: 5n })).toEqual({ header, members: [one] });
    // The URLs of an update are not validated.
    const update = { ID: 5n, peerURLs: [" x"] };
    expect(await invoke(handlers, rpcs.ClusterMemberUpdate, update)).toEqual({ header, members: [one, two] });
    expect(await invoke(handlers, rpcs.ClusterMemberPromote, { ID: 5n })).toEqual({ header, members: [two] });
    expect(asked).toEqual([
      ["add", ["http://a:1", "http://b:2"], true],
      ["remove", 5n],
      ["update", 5n, [" x"]],
      ["promote", 5n],
    ]);
  });

  it("invalid URLs are refused before the change is requested", async () => {
    const handlers = clusterService(fake.server);
    const call = invoke(handlers, rpcs.ClusterMemberAdd, { peerURLs: ["x"] });
    await expect(call).rejects.toBe(errors.memberBadUrls);
  });
});

describe("Maintenance", () => {
  const header = fullHeader(2);
  it.each([
    ["moveLeader 7", rpcs.MaintenanceMoveLeader, { targetID: 7n }, { header: undefined }],
    ["defragment", rpcs.MaintenanceDefragment, {}, { header: undefined }],
    ["downgrade 1 3.5", rpcs.MaintenanceDowngrade, { action: 1, version: "3.5" }, { header, version: "3.6" }],
    [
      "hashKv 1",
      rpcs.MaintenanceHashKV,
      { revision: 1 },
      { header, hash: 1_084_519_789, compactRevision: -1, hashRevision: 1 },
    ],
    ["hashStore", rpcs.MaintenanceHash, {}, { header, hash: 42 }],
  ])("N-3, N-4, N-6, N-14, N-15, H-2, H-4: %s is passed to the server", async (asked, rpc, request, response) => {
    fake.session.put("a");
    expect(await invoke(maintenance, rpc as Rpc<object, unknown>, request)).toEqual(response);
    expect(fake.asked).toEqual([asked]);
  });

  it("N-1, H-2: Status has every field of 3.6", async () => {
    fake.session.put("a");
    const status = await invoke(maintenance, rpcs.MaintenanceStatus);
    expect(status).toEqual({
      header: fullHeader(2),
      version: "3.6.14",
      dbSize: 40_960,
      leader: MEMBER_ID,
      raftIndex: 90,
      raftTerm: 7,
      raftAppliedIndex: 88,
      errors: [],
      dbSizeInUse: 20_480,
      isLearner: false,
      storageVersion: "3.6.0",
      timeline: "",
      dbSizeQuota: 2_147_483_648,
      downgradeInfo: { enabled: false, targetVersion: "" },
    });
  });

  it("N-1: Status reports a missing leader, alarms, and an unknown cluster version", async () => {
    fake.status.leader = 0n;
    fake.status.errors = ["etcdserver: no leader"];
    fake.version = undefined;
    fake.session.answer({ alarm: alarm(AlarmRequestAlarmAction.ACTIVATE, AlarmType.NOSPACE) });
    fake.session.answer({ alarm: alarm(AlarmRequestAlarmAction.ACTIVATE, AlarmType.CORRUPT, 12n) });
    const status = await invoke(maintenance, rpcs.MaintenanceStatus);
    expect(status.errors).toEqual([
      "etcdserver: no leader",
      "memberID:18364758544493064720 alarm:NOSPACE ",
      "memberID:12 alarm:CORRUPT ",
    ]);
    expect([status.leader, status.storageVersion]).toEqual([0n, ""]);
  });

  it("N-10: Alarm goes through the log, whether it lists, raises or clears alarms", async () => {
    const none = await invoke(maintenance, rpcs.MaintenanceAlarm, {});
    expect(none).toEqual({ header: fullHeader(1), alarms: [] });
    expect(fake.asked).toEqual(["propose alarm"]);
    fake.session.answer({ alarm: alarm(AlarmRequestAlarmAction.ACTIVATE, AlarmType.NOSPACE) });
    const one = await invoke(maintenance, rpcs.MaintenanceAlarm, {});
    expect(one.alarms).toEqual([{ memberID: MEMBER_ID, alarm: AlarmType.NOSPACE }]);
    fake.proposeError = errors.deadlineExceeded;
    await expect(invoke(maintenance, rpcs.MaintenanceAlarm, {})).rejects.toBe(errors.deadlineExceeded);
    fake.proposeError = undefined;
    const { ACTIVATE, DEACTIVATE } = AlarmRequestAlarmAction;
    const corrupt = { memberID: 7n, alarm: AlarmType.CORRUPT };
    const raised = await invoke(maintenance, rpcs.MaintenanceAlarm, { action: ACTIVATE, ...corrupt });
    expect(raised).toEqual({ header: fullHeader(1), alarms: [corrupt] });
    const other = await invoke(maintenance, rpcs.MaintenanceAlarm, { action: DEACTIVATE, ...corrupt, memberID: 0n });
    expect(other.alarms).toEqual([]);
    expect((await invoke(maintenance, rpcs.MaintenanceAlarm, { action: DEACTIVATE, ...corrupt })).alarms).toEqual([
      corrupt,
    ]);
    expect((await invoke(maintenance, rpcs.MaintenanceAlarm, { action: ACTIVATE })).alarms).toEqual([]);
    await expect(invoke(maintenance, rpcs.MaintenanceAlarm, { action: 9 })).rejects.toBe(errors.unknownAlarmAction);
  });

  it("clients cannot fill the memory with alarms for invented members", async () => {
    const { ACTIVATE, DEACTIVATE } = AlarmRequestAlarmAction;
    const send = (action: number, memberID: bigint) =>
      invoke(maintenance, rpcs.MaintenanceAlarm, { action, memberID, alarm: AlarmType.NOSPACE });
    for (let id = 1n; id <= 1_024n; id++) await send(ACTIVATE, id);
    await expect(send(ACTIVATE, 0n)).rejects.toThrow("1024 alarms are active");
    await send(DEACTIVATE, 1n);
    expect((await send(ACTIVATE, 0n)).alarms).toHaveLength(1);
  });
});

describe("grpc.health.v1 (G-11)", () => {
  it("Check: the server is serving, other services are unknown", async () => {
    const { status } = await invoke(healthService(), rpcs.HealthCheck, { service: "" });
    expect(status).toBe(HealthCheckResponseServingStatus.SERVING);
    await expect(invoke(healthService(), rpcs.HealthCheck, { service: "etcdserverpb.KV" })).rejects.toMatchObject({
      code: 5,
      message: "unknown service",
    });
  });

  it("Watch: sends the status once and stays open", () => {
    const call = new FakeCall(healthService(), rpcs.HealthWatch.path);
    call.send({ service: "" });
    call.halfClose();
    expect([call.received, call.ended]).toEqual([[{ status: HealthCheckResponseServingStatus.SERVING }], undefined]);
  });
});

describe("the checks before every handler (G-12)", () => {
  const reached: string[] = [];
  const handlers: AnyHandler[] = [
    ...[rpcs.MaintenanceStatus, rpcs.KVRange, rpcs.ClusterMemberList, rpcs.MaintenanceHashKV, rpcs.HealthCheck].map(
      (rpc) =>
        unary(rpc as never, async () => {
          reached.push(rpc.method);
          return {} as never;
        }),
    ),
    stream(rpcs.WatchWatch, () => {
      reached.push("Watch");
      return IGNORE_REQUESTS;
    }),
  ];
  let guarded: AnyHandler[];
  beforeEach(() => {
    reached.length = 0;
    guarded = guardAdmission(fake.server, serviceOptions({ env }), handlers);
  });

  it("accept ordinary calls", async () => {
    await invoke(guarded, rpcs.KVRange, {}, context({ hasleader: "true", "client-api-version": "3.6" }));
    expect(openWatch(guarded, { hasleader: "true" }).ended).toBeUndefined();
    expect(reached).toEqual(["Range", "Watch"]);
  });

  it("refuse all calls while the cluster version is unknown", async () => {
    fake.version = undefined;
    await expect(invoke(guarded, rpcs.MaintenanceStatus)).rejects.toBe(errors.notCapable);
    expect(openWatch(guarded).ended).toBe(errors.notCapable);
    expect(reached).toEqual([]);
  });

  it("let a learner serve only Status and serializable ranges", async () => {
    fake.members = fake.members.map((member) => ({ ...member, role: "learner" as const }));
    await invoke(guarded, rpcs.MaintenanceStatus);
    await invoke(guarded, rpcs.KVRange, { serializable: true });
    const refused = errors.notSupportedForLearner;
    await expect(invoke(guarded, rpcs.KVRange, {})).rejects.toBe(refused);
    await expect(invoke(guarded, rpcs.ClusterMemberList)).rejects.toBe(refused);
    await expect(invoke(guarded, rpcs.MaintenanceHashKV)).rejects.toBe(refused);
    await expect(invoke(guarded, rpcs.HealthCheck)).rejects.toBe(refused);
    expect(openWatch(guarded).ended).toBe(refused);
    expect(reached).toEqual(["Status", "Range"]);
  });

  it("refuse a client API version that is not UTF-8", async () => {
    const call = (version: string) => invoke(guarded, rpcs.KVRange, {}, context({ "client-api-version": version }));
    await call("3.6");
    await call(Buffer.from("drei komma sechs, größer").toString("latin1"));
    await expect(call("3.\xff")).rejects.toBe(errors.invalidClientApiVersion);
    expect(openWatch(guarded, { "client-api-version": "\xc3" }).ended).toBe(errors.invalidClientApiVersion);
  });

  it("N-13: refuse everything that depends on a corrupt store, and end its watches", async () => {
    const watch = openWatch(guarded);
    expect(fake.corruptCallbacks.size).toBe(1);
    fake.isCorrupt = true;
    for (const callback of fake.corruptCallbacks) callback();
    expect([watch.ended, fake.corruptCallbacks.size]).toEqual([errors.corrupt, 0]);
    expect(openWatch(guarded).ended).toBe(errors.corrupt);
    await expect(invoke(guarded, rpcs.KVRange, {})).rejects.toBe(errors.corrupt);
    await expect(invoke(guarded, rpcs.KVRange, { serializable: true })).rejects.toBe(errors.corrupt);
    await invoke(guarded, rpcs.MaintenanceStatus);
    await invoke(guarded, rpcs.MaintenanceHashKV);
    await invoke(guarded, rpcs.ClusterMemberList);
  });

  it("apply in the order: cluster version, learner, client API version, store", async () => {
    fake.version = undefined;
    fake.members = fake.members.map((member) => ({ ...member, role: "learner" as const }));
    fake.isCorrupt = true;
    const metadata = { "client-api-version": "\xff" };
    const call = () => invoke(guarded, rpcs.KVRange, { key: "" }, context(metadata));
    await expect(call()).rejects.toBe(errors.notCapable);
    expect(openWatch(guarded, metadata).ended).toBe(errors.notCapable);
    fake.version = "3.6.0";
    await expect(call()).rejects.toBe(errors.notSupportedForLearner);
    expect(openWatch(guarded, metadata).ended).toBe(errors.notSupportedForLearner);
    fake.members = fake.members.map((member) => ({ ...member, role: "voter" as const }));
    await expect(call()).rejects.toBe(errors.invalidClientApiVersion);
    expect(openWatch(guarded, metadata).ended).toBe(errors.invalidClientApiVersion);
    metadata["client-api-version"] = "3.6";
    await expect(call()).rejects.toBe(errors.corrupt);
    expect(openWatch(guarded, metadata).ended).toBe(errors.corrupt);
    fake.isCorrupt = false;
    await call();
    expect(reached).toEqual(["Range"]);
  });

  it("W-15: let a call that requires a leader wait for one, and check the store when it starts", async () => {
    fake.leaderIs(0n);
    const waiting = invoke(guarded, rpcs.KVRange, {}, context({ hasleader: "true" }));
    await invoke(guarded, rpcs.ClusterMemberList, {}, context({ hasleader: "false" }));
    await env.settle();
    expect(reached).toEqual(["MemberList"]);
    fake.leaderIs(MEMBER_ID);
    await env.settle();
    await waiting;
    expect(reached).toEqual(["MemberList", "Range"]);
    fake.leaderIs(0n);
    const refused = expect(invoke(guarded, rpcs.KVRange, {}, context({ hasleader: "true" }))).rejects.toBe(
      errors.corrupt,
    );
    fake.isCorrupt = true;
    fake.leaderIs(MEMBER_ID);
    await env.settle();
    await refused;
    expect(reached).toEqual(["MemberList", "Range"]);
  });
});

it("QUORATE_VERSION is the package's version", () => {
  const manifest = JSON.parse(readFileSync(new URL("../../../package.json", import.meta.url), "utf8")) as {
    version: string;
  };
  expect(QUORATE_VERSION).toBe(manifest.version);
});
