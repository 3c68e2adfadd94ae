import { AlarmRequestAlarmAction, type AlarmResponse, AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { hexId } from "../../../api/ids.ts";
import type { Action } from "./command.ts";
import { badArguments, CommandFailure, exitCodeAfter, onlyArgument, requestMessage } from "./failure.ts";
import { clamped, durationText, parseInt64, quotedText } from "./go-text.ts";
import { withMember } from "./member-argument.ts";
import type { Printer } from "./printer.ts";
import { tableText } from "./table.ts";

export const compaction: Action = async ({ args, flags, session, deps }) => {
  const revision = parseInt64(onlyArgument(args, "compaction command needs 1 argument"));
  const request = { revision: clamped(revision), physical: flags.bool("physical") };
  await (await session.connection).call(rpcs.KVCompact, request);
  deps.out(`compacted revision ${revision}\n`);
};

/** The output has etcdctl's lines, with decimal ids. A terminal also gets a table, with the names and ids of `member list`. */
export const listAlarms: Action = async ({ args, flags, session, printer, deps }) => {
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
    const member = memberID === 0n ? "(all members)" : name === undefined ? "(removed)" : quotedText(name).slice(1, -1);
    return [alarmName(alarm), member, hexId(memberID)];
  });
  (isTable ? deps.out : deps.err)(tableText({ head: ["alarm", "name", "id"], rows }));
};

export const disarm: Action = async ({ args, session, printer }) => {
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

export const defragment: Action = async ({ session, deps }) => {
  let exitCode = 0;
  for (const address of await session.memberAddresses()) {
    const { connection, endpoint } = await session.openMember(address);
    const start = process.hrtime.bigint();
    const took = (): string => durationText(process.hrtime.bigint() - start);
    try {
      await connection.callAt(endpoint, rpcs.MaintenanceDefragment, {});
      deps.out(`Finished defragmenting etcd member[${address}]\n`);
    } catch (error) {
      exitCode = exitCodeAfter(error);
      deps.err(`Failed to defragment etcd member[${address}] (${requestMessage(error)}) after ${took()}\n`);
    }
  }
  if (exitCode !== 0) throw new CommandFailure(exitCode, "");
};

export const moveLeader: Action = async ({ args, session, printer, deps }) => {
  const text = onlyArgument(args, "move-leader command needs 1 argument");
  const addresses = await session.addresses;
  for (const address of addresses) {
    const { connection, endpoint } = await session.openMember(address);
    const { leader, header } = await connection.callAt(endpoint, rpcs.MaintenanceStatus, {});
    if (leader !== header?.memberId) continue;
    const members = () => connection.callAt(endpoint, rpcs.ClusterMemberList, { linearizable: true });
    return await withMember(text, members, async (targetID) => {
      const response = await connection.callAt(endpoint, rpcs.MaintenanceMoveLeader, { targetID });
      printer.response(rpcs.MaintenanceMoveLeader, response, {
        simple: () => [`Leadership transferred from ${hexId(leader)} to ${hexId(targetID)}`],
      });
      const { priorityNote } = await import("./leader-priority.ts");
      // The move has succeeded, so the exit code stays 0.
      const note = await connection.callAt(endpoint, rpcs.ClusterMemberList, {}).then(
        (list) => priorityNote(session, list.members, targetID),
        (error: unknown) => `The priorities of the members could not be read: ${requestMessage(error)}`,
      );
      if (note !== undefined) deps.err(`${note}\n`);
    });
  }
  throw badArguments(`no leader endpoint given at [${addresses.join(" ")}]`);
};
