import { setTimeout } from "node:timers/promises";
import { encode } from "../../../proto/codec.ts";
import {
  LeaseKeepAliveRequest,
  type LeaseKeepAliveResponse,
  ResponseHeader,
} from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Connection } from "../../connect/connection.ts";
import { RequestError, requestErrorOf } from "../../connect/request-error.ts";
import type { Action } from "./command.ts";
import { badArguments, CommandFailure, Exit, messageOf, requestMessage } from "./failure.ts";
import { clamped, parseInt64, quoted } from "./go-text.ts";
import { type JsonValue, messageValue } from "./json.ts";
import { leaseText } from "./printer.ts";

/** In Go's client, the responses for leases contain the fields of the header. */
const headerValue = (header: ResponseHeader | undefined): { readonly [name: string]: JsonValue } =>
  messageValue("etcdserverpb.ResponseHeader", header ?? {});

/** In protobuf, etcdctl prints only the header of these responses. */
const headerBytes = (header: ResponseHeader | undefined): Uint8Array =>
  encode(ResponseHeader, header ?? ResponseHeader.create());

const NO_LIMIT = { timeoutMs: Number.POSITIVE_INFINITY, isRepeatable: true };

export const grant: Action = async ({ args, session, printer }) => {
  const [text, ...more] = args;
  if (text === undefined || more.length > 0) throw badArguments("lease grant command needs TTL argument");
  let ttl: bigint;
  try {
    ttl = parseInt64(text);
  } catch (error) {
    throw badArguments(`bad TTL (${messageOf(error)})`);
  }
  const connection = await session.connection;
  const response = await connection.call(rpcs.LeaseLeaseGrant, { TTL: clamped(ttl) }).catch((error) => {
    throw new CommandFailure(Exit.failed, `failed to grant lease (${requestMessage(error)})`);
  });
  const { header, ID, TTL, error } = response;
  printer.show({
    simple: () => [`lease ${leaseText(ID)} granted with TTL(${TTL}s)`],
    fields: () => [...printer.headerFields(header), `"ID" : ${ID}`, `"TTL" : ${TTL}`],
    json: () => ({ ...headerValue(header), ID, TTL, Error: error }),
    protobuf: () => headerBytes(header),
  });
};

export const revoke: Action = async ({ args, session, printer }) => {
  const [text, ...more] = args;
  if (text === undefined || more.length > 0) throw badArguments("lease revoke command needs 1 argument");
  const ID = leaseIdOf(text);
  const connection = await session.connection;
  const response = await connection.call(rpcs.LeaseLeaseRevoke, { ID }).catch((error) => {
    throw new CommandFailure(Exit.failed, `failed to revoke lease (${requestMessage(error)})`);
  });
  printer.show({
    simple: () => [`lease ${leaseText(ID)} revoked`],
    fields: () => printer.headerFields(response.header),
    json: () => messageValue("etcdserverpb.LeaseRevokeResponse", response),
  });
};

export const timeToLive: Action = async ({ args, flags, session, printer }) => {
  const [text, ...more] = args;
  if (text === undefined || more.length > 0) throw badArguments("lease timetolive command needs lease ID as argument");
  const request = { ID: leaseIdOf(text), keys: flags.bool("keys") };
  const { header, ID, TTL, grantedTTL, keys } = await (await session.connection)
    .call(rpcs.LeaseLeaseTimeToLive, request, NO_LIMIT)
    .catch(asNoConnection);
  const attached = keys.map((key) => Buffer.from(key, "latin1"));
  printer.show({
    simple: () => {
      if (grantedTTL === 0 && TTL === -1) return [`lease ${leaseText(ID)} already expired`];
      const line = `lease ${leaseText(ID)} granted with TTL(${grantedTTL}s), remaining(${TTL}s)`;
      return [request.keys ? `${line}, attached keys([${attached.join(" ")}])` : line];
    },
    fields: () => [
      ...printer.headerFields(header),
      `"ID" : ${ID}`,
      `"TTL" : ${TTL}`,
      `"GrantedTTL" : ${grantedTTL}`,
      ...attached.map((key) => `"Key" : ${quoted(key)}`),
    ],
    json: () => ({
      ...headerValue(header),
      id: ID,
      ttl: TTL,
      "granted-ttl": grantedTTL,
      keys: attached.length > 0 ? attached : null,
    }),
    protobuf: () => headerBytes(header),
  });
};

export const list: Action = async ({ session, printer }) => {
  const { header, leases } = await (await session.connection)
    .call(rpcs.LeaseLeaseLeases, {}, NO_LIMIT)
    .catch(asNoConnection);
  printer.show({
    simple: () => [`found ${leases.length} leases`, ...leases.map(({ ID }) => leaseText(ID))],
    fields: () => [...printer.headerFields(header), ...leases.map(({ ID }) => `"ID" : ${ID}`)],
    json: () => ({ ...headerValue(header), leases: leases.map(({ ID }) => ({ id: ID })) }),
    protobuf: () => headerBytes(header),
  });
};

export const keepAlive: Action = async ({ args, flags, session, printer }) => {
  const [text, ...more] = args;
  if (text === undefined || more.length > 0) throw badArguments("lease keep-alive command needs lease ID as argument");
  const id = leaseIdOf(text);
  const show = ({ header, ID, TTL }: LeaseKeepAliveResponse): void =>
    printer.show({
      simple: () => [`lease ${leaseText(ID)} keepalived with TTL(${TTL})`],
      fields: () => [...printer.headerFields(header), `"ID" : ${ID}`, `"TTL" : ${TTL}`],
      json: () => ({ ...headerValue(header), ID, TTL }),
      protobuf: () => headerBytes(header),
    });
  const connection = await session.connection;
  if (flags.bool("once")) {
    const response = await renewed(connection, id, Date.now() + session.timeoutMs);
    if (response.TTL <= 0) throw new CommandFailure(Exit.noConnection, "etcdserver: requested lease not found");
    return show(response);
  }
  for (;;) {
    const response = await renewed(connection, id);
    if (response.TTL <= 0) break;
    show(response);
    await setTimeout((response.TTL * 1_000) / 3);
  }
  if (printer.format === "simple") printer.lines([`lease ${leaseText(id)} expired or revoked.`]);
};

/** Renews the lease once, at another member if the first fails before the deadline. */
async function renewed(
  connection: Connection,
  ID: bigint,
  deadline = Number.POSITIVE_INFINITY,
): Promise<LeaseKeepAliveResponse> {
  for (let attempt = 0; ; attempt++) {
    const stream = await connection.open(rpcs.LeaseLeaseKeepAlive);
    try {
      stream.call.end(LeaseKeepAliveRequest.create({ ID }));
      for await (const response of stream.call as AsyncIterable<LeaseKeepAliveResponse>) return response;
      throw new RequestError("Unavailable", "the member ended the stream without a response");
    } catch (error) {
      if (Date.now() >= deadline) asNoConnection(requestErrorOf(error));
      await connection.recover(error, stream, attempt).catch(asNoConnection);
    }
  }
}

function asNoConnection(error: unknown): never {
  throw new CommandFailure(Exit.noConnection, requestMessage(error));
}

function leaseIdOf(text: string): bigint {
  try {
    return parseInt64(text, 16);
  } catch (error) {
    throw badArguments(`bad lease ID arg (${messageOf(error)}), expecting ID in Hex`);
  }
}
