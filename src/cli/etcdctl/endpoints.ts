import { AlarmType, type StatusResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { RequestError } from "../../connect/request-error.ts";
import { sizeText } from "../size-text.ts";
import type { Action, Call } from "./command.ts";
import { CommandFailure, Exit, exitCodeAfter, requestMessage } from "./failure.ts";
import { clamped, durationText, quotedText } from "./go-text.ts";
import { messageValue } from "./json.ts";
import type { Session } from "./session.ts";

interface Health {
  readonly endpoint: string;
  readonly health: boolean;
  readonly took: string;
  readonly error: string;
}

export const health: Action = async ({ session, printer, deps }) => {
  const addresses = await session.memberAddresses();
  const all = await Promise.all(addresses.map((address) => healthOf(session, address)));
  const rows = all.map(({ endpoint, health, took, error }) => [endpoint, String(health), took, error]);
  printer.show({
    simple: () => {
      for (const { endpoint, error } of all.filter((each) => each.error !== "")) {
        deps.err(`${endpoint} is unhealthy: failed to commit proposal: ${error}\n`);
      }
      return all
        .filter(({ error }) => error === "")
        .map(({ endpoint, took }) => `${endpoint} is healthy: successfully committed proposal: took = ${took}`);
    },
    fields: () =>
      all.flatMap(({ endpoint, health, took, error }) => [
        `"Endpoint" : ${quotedText(endpoint)}`,
        `"Health" : ${health}`,
        `"Took" : ${took}`,
        `"Error" : ${error}`,
        "",
      ]),
    table: () => ({ head: ["endpoint", "health", "took", "error"], rows }),
    json: () =>
      all.map(({ endpoint, health, took, error }) => ({ endpoint, health, took, ...(error !== "" && { error }) })),
  });
  if (all.some(({ error }) => error !== "")) throw new CommandFailure(Exit.failed, "unhealthy cluster");
};

/** A member is healthy if it answers a linearizable read and has no alarm. */
async function healthOf(session: Session, address: string): Promise<Health> {
  const { connection, endpoint } = await session.openMember(address);
  const start = process.hrtime.bigint();
  let error = "";
  try {
    await connection.callAt(endpoint, rpcs.KVRange, { key: "health" }, { needsNoLeader: false });
  } catch (thrown) {
    // A refused read has also passed through consensus.
    if (!(thrown instanceof RequestError && thrown.reason === "permissionDenied")) error = requestMessage(thrown);
  }
  const took = durationText(process.hrtime.bigint() - start);
  if (error === "") {
    try {
      const { alarms } = await connection.callAt(endpoint, rpcs.MaintenanceAlarm, {});
      if (alarms.length > 0) error = `Active Alarm(s): ${alarms.map(({ alarm }) => `${alarmName(alarm)} `).join("")}`;
    } catch {
      error = "Unable to fetch the alarm list";
    }
  }
  return { endpoint: address, health: error === "", took, error };
}

const alarmName = (type: number): string =>
  Object.entries(AlarmType).find(([, number]) => number === type && number !== AlarmType.NONE)?.[0] ?? "UNKNOWN";

interface Answered<Response> {
  readonly address: string;
  readonly response: Response;
}

/** Asks the members one after the other. Members that fail are reported. */
async function askAll<Response>(
  { session, deps }: Call,
  what: string,
  ask: (member: Awaited<ReturnType<Session["openMember"]>>) => Promise<Response>,
): Promise<{ readonly answers: readonly Answered<Response>[]; readonly failure: CommandFailure | undefined }> {
  const answers: Answered<Response>[] = [];
  let failure: CommandFailure | undefined;
  for (const address of await session.memberAddresses()) {
    try {
      answers.push({ address, response: await ask(await session.openMember(address)) });
    } catch (error) {
      failure = new CommandFailure(exitCodeAfter(error), requestMessage(error));
      deps.err(`Failed to get the ${what} of endpoint ${address} (${failure.message})\n`);
    }
  }
  return { answers, failure };
}

export const status: Action = async (call) => {
  const { printer } = call;
  const { answers, failure } = await askAll(call, "status", ({ connection, endpoint }) =>
    connection.callAt(endpoint, rpcs.MaintenanceStatus, {}),
  );
  const rows = answers.map(({ address, response }) => [address, ...statusCells(response)]);
  printer.show({
    simple: () => rows.map((row) => row.join(", ")),
    table: () => ({ head: STATUS_HEAD, rows }),
    fields: () =>
      answers.flatMap(({ address, response }) => [
        ...printer.headerFields(response.header),
        `"Version" : ${quotedText(response.version)}`,
        `"DBSize" : ${response.dbSize}`,
        `"Leader" : ${response.leader}`,
        `"IsLearner" : ${response.isLearner}`,
        `"RaftIndex" : ${response.raftIndex}`,
        `"RaftTerm" : ${response.raftTerm}`,
        `"RaftAppliedIndex" : ${response.raftAppliedIndex}`,
        `"Errors" : [${response.errors.join(" ")}]`,
        `"Endpoint" : ${quotedText(address)}`,
        "",
      ]),
    json: () =>
      answers.map(({ address, response }) => ({
        Endpoint: address,
        Status: messageValue("etcdserverpb.StatusResponse", response),
      })),
  });
  if (failure !== undefined) throw new CommandFailure(failure.exitCode, "");
};

const STATUS_HEAD = [
  ...["endpoint", "ID", "version", "db size", "is leader", "is learner"],
  ...["raft term", "raft index", "raft applied index", "errors"],
];

function statusCells(response: StatusResponse): string[] {
  const id = response.header?.memberId ?? 0n;
  return [
    id.toString(16),
    response.version,
    sizeText(response.dbSize),
    String(response.leader === id),
    String(response.isLearner),
    String(response.raftTerm),
    String(response.raftIndex),
    String(response.raftAppliedIndex),
    response.errors.join(", "),
  ];
}

export const hashKv: Action = async (call) => {
  const { printer, flags } = call;
  const revision = clamped(flags.number("rev"));
  const { answers, failure } = await askAll(call, "hash", ({ connection, endpoint }) =>
    connection.callAt(endpoint, rpcs.MaintenanceHashKV, { revision }),
  );
  const rows = answers.map(({ address, response }) => [address, String(response.hash)]);
  printer.show({
    simple: () => rows.map((row) => row.join(", ")),
    table: () => ({ head: ["endpoint", "hash"], rows }),
    fields: () =>
      answers.flatMap(({ address, response }) => [
        ...printer.headerFields(response.header),
        `"Endpoint" : ${quotedText(address)}`,
        `"Hash" : ${response.hash}`,
        "",
      ]),
    json: () =>
      answers.map(({ address, response }) => ({
        Endpoint: address,
        HashKV: messageValue("etcdserverpb.HashKVResponse", response),
      })),
  });
  if (failure !== undefined) throw failure;
};
