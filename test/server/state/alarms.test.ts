import { expect, test } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { AlarmList, alarmProposal } from "../../../src/server/state/alarms.ts";
import { ALARM_VALUE, alarmKey } from "../../../storage/schema.ts";
import { scratchStore } from "../../../storage/store/memory-store.ts";
import { clusterOf, memberOf } from "../member/fakes.ts";

const { NONE, CORRUPT } = AlarmType;
const cluster = clusterOf(() => [memberOf(1n), memberOf(2n, { role: "replica" }), memberOf(3n, { role: "learner" })]);
const storedType = (memberID: bigint): number =>
  alarmProposal({ action: AlarmRequestAlarmAction.ACTIVATE, memberID, alarm: CORRUPT }, cluster).alarm;
const rows = [[alarmKey(2n, storedType(2n)), ALARM_VALUE]] as const;

test("only the alarm of a replica has a type that stops no writes in other versions", () => {
  expect([0n, 1n, 2n, 3n].map(storedType)).toEqual([CORRUPT, CORRUPT, 50_002, CORRUPT]);
});

test("the alarm of a replica concerns the cluster once the replica is promoted", () => {
  const alarms = new AlarmList(scratchStore(), cluster, rows);
  expect([undefined, 1n, 2n].map((id) => alarms.isActive(CORRUPT, id))).toEqual([false, false, true]);
  alarms.roleChanged("promote", 2n);
  expect(alarms.isActive(CORRUPT)).toBe(true);
  expect(alarms.list(NONE)).toEqual([{ memberID: 2n, alarm: CORRUPT }]);
});

test("a restored cluster does not have the alarms of former replicas", () => {
  const restored = clusterOf(() => [memberOf(2n)]);
  expect(new AlarmList(scratchStore(), restored, rows).list(NONE)).toEqual([]);
});
