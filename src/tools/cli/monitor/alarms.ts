import { AlarmRequestAlarmAction, type AlarmResponse, AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { hexId } from "../../../api/ids.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { badArguments } from "../failure.ts";
import { flag } from "../flags.ts";
import { quotedText } from "../terminal/go-text.ts";
import type { Printer } from "../terminal/printer.ts";
import { tableText } from "../terminal/table.ts";

/** The output has etcdctl's lines, with decimal ids. A terminal also gets a table, with the names and ids of `member list`. */
export const listAlarms: Command = {
  about: "list the alarms",
  flags: [flag("names", "print a table with the names of the members")],
  examples: ["--names"],
  run: onCluster(async ({ args, flags, session, printer, deps }) => {
    if (args.length > 0) throw badArguments("alarm list command accepts no arguments");
    const request = { action: AlarmRequestAlarmAction.GET };
    const connection = await session.connection;
    const response = await connection.call(rpcs.MaintenanceAlarm, request, { isRepeatable: true });
    const isTable = flags.bool("names");
    if (!isTable) showAlarms(printer, response);
    const isForPerson = process.stdout.isTTY && !flags.isGiven("write-out") && response.alarms.length > 0;
    if (!isTable && !isForPerson) return;
    const { members } = await connection.call(rpcs.ClusterMemberList, {}, { isRepeatable: true });
    const rows = response.alarms.map(({ memberID, alarm }) => {
      const name = members.find(({ ID }) => ID === memberID)?.name;
      const member =
        memberID === 0n ? "(all members)" : name === undefined ? "(removed)" : quotedText(name).slice(1, -1);
      return [alarmName(alarm), member, hexId(memberID)];
    });
    (isTable ? deps.out : deps.err)(tableText({ head: ["alarm", "name", "id"], rows }));
  }),
};

export const disarm: Command = {
  about: "clear all alarms",
  examples: [""],
  run: onCluster(async ({ args, session, printer }) => {
    if (args.length > 0) throw badArguments("alarm disarm command accepts no arguments");
    const connection = await session.connection;
    const action = AlarmRequestAlarmAction.GET;
    const { header, alarms } = await connection.call(rpcs.MaintenanceAlarm, { action }, { isRepeatable: true });
    const disarmed: AlarmResponse["alarms"][number][] = [];
    for (const alarm of alarms) {
      const request = { action: AlarmRequestAlarmAction.DEACTIVATE, ...alarm };
      disarmed.push(...(await connection.call(rpcs.MaintenanceAlarm, request)).alarms);
    }
    // Go's client puts several responses together, and leaves out their headers.
    showAlarms(printer, { header: undefined, alarms: disarmed }, header);
  }),
};

const alarmName = (type: number): string =>
  Object.entries(AlarmType).find(([, number]) => number === type)?.[0] ?? String(type);

function showAlarms(printer: Printer, response: AlarmResponse, header = response.header): void {
  const { alarms } = response;
  printer.response(rpcs.MaintenanceAlarm, response, {
    simple: () => alarms.map(({ memberID, alarm }) => `memberID:${memberID} alarm:${alarmName(alarm)} `),
    fields: () => [
      ...printer.headerFields(header),
      ...alarms.flatMap(({ memberID, alarm }) => [`"MemberID" : ${memberID}`, `"AlarmType" : ${alarmName(alarm)}`, ""]),
    ],
  });
}
