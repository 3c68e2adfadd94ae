import { AlarmRequestAlarmAction, type AlarmResponse, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { hexId } from "../../api/ids.ts";
import type { Action } from "./command.ts";
import { badArguments, CommandFailure, exitCodeAfter, messageOf, requestMessage } from "./failure.ts";
import { clamped, durationText, parseInt64, parseUint64 } from "./go-text.ts";
import type { Printer } from "./printer.ts";

export const compaction: Action = async ({ args, flags, session, deps }) => {
  const [text, ...more] = args;
  if (text === undefined || more.length > 0) throw badArguments("compaction command needs 1 argument");
  const revision = parseInt64(text);
  await (await session.connection).call(rpcs.KVCompact, {
    revision: clamped(revision),
    physical: flags.bool("physical"),
  });
  deps.out(`compacted revision ${revision}\n`);
};

export const listAlarms: Action = async ({ args, session, printer }) => {
  if (args.length > 0) throw badArguments("alarm list command accepts no arguments");
  const request = { action: AlarmRequestAlarmAction.GET };
  showAlarms(printer, await (await session.connection).call(rpcs.MaintenanceAlarm, request, { isRepeatable: true }));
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

function showAlarms(printer: Printer, response: AlarmResponse, header = response.header): void {
  const { alarms } = response;
  const nameOf = (type: number): string =>
    Object.entries(AlarmType).find(([, number]) => number === type)?.[0] ?? String(type);
  printer.response(rpcs.MaintenanceAlarm, response, {
    simple: () => alarms.map(({ memberID, alarm }) => `memberID:${memberID} alarm:${nameOf(alarm)} `),
    fields: () => [
      ...printer.headerFields(header),
      ...alarms.flatMap(({ memberID, alarm }) => [`"MemberID" : ${memberID}`, `"AlarmType" : ${nameOf(alarm)}`, ""]),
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

export const moveLeader: Action = async ({ args, session, printer }) => {
  const [text, ...more] = args;
  if (text === undefined || more.length > 0) throw badArguments("move-leader command needs 1 argument");
  let targetID: bigint;
  try {
    targetID = parseUint64(text, 16);
  } catch (error) {
    throw badArguments(messageOf(error));
  }
  const addresses = await session.addresses;
  for (const address of addresses) {
    const { connection, endpoint } = await session.openMember(address);
    const { leader, header } = await connection.callAt(endpoint, rpcs.MaintenanceStatus, {});
    if (leader !== header?.memberId) continue;
    const response = await connection.callAt(endpoint, rpcs.MaintenanceMoveLeader, { targetID });
    return printer.response(rpcs.MaintenanceMoveLeader, response, {
      simple: () => [`Leadership transferred from ${hexId(leader)} to ${hexId(targetID)}`],
    });
  }
  throw badArguments(`no leader endpoint given at [${addresses.join(" ")}]`);
};
