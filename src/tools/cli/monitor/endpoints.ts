import { AlarmType, type ResponseHeader, type StatusResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { UnaryRpc } from "../../../client/channel.ts";
import { RequestError } from "../../../client/request-error.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import type { Session } from "../connection/session.ts";
import { CommandFailure, Exit, exitCodeAfter, requestMessage } from "../failure.ts";
import { type Flag, flag } from "../flags.ts";
import { clusterFlag } from "../shared-flags.ts";
import { clamped, durationText, quotedText } from "../terminal/go-text.ts";
import { type JsonValue, messageValue } from "../terminal/json.ts";
import { sizeText } from "../terminal/size-text.ts";
import { localHealth } from "./declarations.ts";

interface Health {
  readonly endpoint: string;
  readonly health: boolean;
  readonly took: string;
  readonly error: string;
}

/** Only the commands of this group also read ETCDCTL_CLUSTER. */
const endpointsOfCluster: Flag = { ...clusterFlag, hasVariable: true };

export const health: Command = {
  about: "check whether the members serve their clients",
  flags: [
    flag("local", "the member that runs on this machine, with the addresses and certificates of its settings"),
    endpointsOfCluster,
  ],
  examples: ["--cluster"],
  run: (invocation) => (invocation.flags.bool("local") ? localHealth : healthOfEndpoints)(invocation),
};

const healthOfEndpoints = onCluster(async ({ session, printer, deps }) => {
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
});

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

/** How the response of one member is printed. */
interface Report<Response> {
  /** Names the response in errors. */
  readonly what: string;
  readonly head: readonly string[];
  readonly cells: (response: Response) => readonly string[];
  readonly fields: (response: Response, endpointField: string) => readonly string[];
  readonly json: (response: Response) => { readonly [name: string]: JsonValue };
}

/** Asks the members one after the other, and prints their responses and errors. Returns the last error. */
async function askAll<Request, Response extends { readonly header: ResponseHeader | undefined }>(
  { session, printer, deps }: Call,
  rpc: UnaryRpc<Request, Response>,
  request: Partial<Request>,
  { what, head, cells, fields, json }: Report<Response>,
): Promise<CommandFailure | undefined> {
  const answers: { readonly address: string; readonly response: Response }[] = [];
  let failure: CommandFailure | undefined;
  for (const address of await session.memberAddresses()) {
    try {
      const { connection, endpoint } = await session.openMember(address);
      answers.push({ address, response: await connection.callAt(endpoint, rpc, request) });
    } catch (error) {
      failure = new CommandFailure(exitCodeAfter(error), requestMessage(error));
      deps.err(`Failed to get the ${what} of endpoint ${address} (${failure.message})\n`);
    }
  }
  const rows = answers.map(({ address, response }) => [address, ...cells(response)]);
  printer.show({
    simple: () => rows.map((row) => row.join(", ")),
    table: () => ({ head, rows }),
    fields: () =>
      answers.flatMap(({ address, response }) => [
        ...printer.headerFields(response.header),
        ...fields(response, `"Endpoint" : ${quotedText(address)}`),
        "",
      ]),
    json: () => answers.map(({ address, response }) => ({ Endpoint: address, ...json(response) })),
  });
  return failure;
}

export const status: Command = {
  about: "print the state of the members",
  flags: [endpointsOfCluster],
  examples: ["--cluster -w table"],
  run: onCluster(async (call) => {
    const failure = await askAll(call, rpcs.MaintenanceStatus, {}, STATUS);
    if (failure !== undefined) throw new CommandFailure(failure.exitCode, "");
  }),
};

const STATUS: Report<StatusResponse> = {
  what: "status",
  head: [
    ...["endpoint", "ID", "version", "db size", "is leader", "is learner"],
    ...["raft term", "raft index", "raft applied index", "errors"],
  ],
  cells: ({ header, version, dbSize, leader, isLearner, raftTerm, raftIndex, raftAppliedIndex, errors }) => {
    const id = header?.memberId ?? 0n;
    const state = [leader === id, isLearner, raftTerm, raftIndex, raftAppliedIndex].map(String);
    return [id.toString(16), version, sizeText(dbSize), ...state, errors.join(", ")];
  },
  fields: (response, endpointField) => [
    `"Version" : ${quotedText(response.version)}`,
    `"DBSize" : ${response.dbSize}`,
    `"Leader" : ${response.leader}`,
    `"IsLearner" : ${response.isLearner}`,
    `"RaftIndex" : ${response.raftIndex}`,
    `"RaftTerm" : ${response.raftTerm}`,
    `"RaftAppliedIndex" : ${response.raftAppliedIndex}`,
    `"Errors" : [${response.errors.join(" ")}]`,
    endpointField,
  ],
  json: (response) => ({ Status: messageValue("etcdserverpb.StatusResponse", response) }),
};

export const hashKv: Command = {
  about: "print the hashes of the members' data",
  flags: [flag("rev", "hash the keys up to this revision", "number"), endpointsOfCluster],
  examples: ["--cluster --rev 120"],
  run: onCluster(async (call) => {
    const request = { revision: clamped(call.flags.number("rev")) };
    const failure = await askAll(call, rpcs.MaintenanceHashKV, request, {
      what: "hash",
      head: ["endpoint", "hash"],
      cells: ({ hash }) => [String(hash)],
      fields: ({ hash }, endpointField) => [endpointField, `"Hash" : ${hash}`],
      json: (response) => ({ HashKV: messageValue("etcdserverpb.HashKVResponse", response) }),
    });
    if (failure !== undefined) throw failure;
  }),
};
