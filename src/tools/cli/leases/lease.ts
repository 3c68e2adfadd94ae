import { setTimeout } from "node:timers/promises";
import { encode } from "../../../../proto/codec.ts";
import {
  LeaseKeepAliveRequest,
  type LeaseKeepAliveResponse,
  ResponseHeader,
} from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { RequestError, requestErrorOf } from "../../../client/request-error.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import type { Session } from "../connection/session.ts";
import { badArguments, CommandFailure, Exit, onlyArgument, parsedArgument, requestMessage } from "../failure.ts";
import { flag } from "../flags.ts";
import { clamped, parseInt64, quoted } from "../terminal/go-text.ts";
import { type JsonValue, messageValue } from "../terminal/json.ts";
import { leaseText, type Printer } from "../terminal/printer.ts";
import { leaseIdOf } from "./lease-id.ts";

interface LeaseViews {
  readonly simple: readonly string[];
  readonly fields: readonly string[];
  readonly json: { readonly [name: string]: JsonValue };
}

/** In Go's client, the responses for leases contain the fields of the header. In protobuf, etcdctl prints only these. */
function show(printer: Printer, header = ResponseHeader.create(), { simple, fields, json }: LeaseViews): void {
  printer.show({
    simple: () => simple,
    fields: () => [...printer.headerFields(header), ...fields],
    json: () => ({ ...messageValue("etcdserverpb.ResponseHeader", header), ...json }),
    protobuf: () => encode(ResponseHeader, header),
  });
}

const NO_LIMIT = { timeoutMs: Number.POSITIVE_INFINITY, isRepeatable: true };

export const grant: Command = {
  args: "SECONDS",
  about: "create a lease",
  examples: ["60"],
  run: onCluster(async ({ args, session, printer }) => {
    const text = onlyArgument(args, "lease grant command needs TTL argument");
    const ttl = parsedArgument(
      () => parseInt64(text),
      (why) => `bad TTL (${why})`,
    );
    const connection = await session.connection;
    const response = await connection.call(rpcs.LeaseLeaseGrant, { TTL: clamped(ttl) }).catch((error) => {
      throw new CommandFailure(Exit.failed, `failed to grant lease (${requestMessage(error)})`);
    });
    const { header, ID, TTL, error } = response;
    show(printer, header, {
      simple: [`lease ${leaseText(ID)} granted with TTL(${TTL}s)`],
      fields: [`"ID" : ${ID}`, `"TTL" : ${TTL}`],
      json: { ID, TTL, Error: error },
    });
  }),
};

export const revoke: Command = {
  args: "LEASE",
  about: "revoke a lease, which deletes its keys",
  examples: ["694d9b7a3c51e204"],
  run: onCluster(async ({ args, session, printer }) => {
    const ID = await idIn(args, session, "lease revoke command needs 1 argument");
    const connection = await session.connection;
    const response = await connection.call(rpcs.LeaseLeaseRevoke, { ID }).catch((error) => {
      throw new CommandFailure(Exit.failed, `failed to revoke lease (${requestMessage(error)})`);
    });
    printer.show({
      simple: () => [`lease ${leaseText(ID)} revoked`],
      fields: () => printer.headerFields(response.header),
      json: () => messageValue("etcdserverpb.LeaseRevokeResponse", response),
    });
  }),
};

export const timeToLive: Command = {
  args: "LEASE",
  about: "print the time that a lease has left",
  flags: [flag("keys", "also print its keys")],
  examples: ["694d9b7a3c51e204 --keys"],
  run: onCluster(async ({ args, flags, session, printer }) => {
    const id = await idIn(
      args,
      session,
      "lease timetolive command needs lease ID as argument",
      NO_LIMIT.timeoutMs,
    ).catch(asNoConnection);
    const request = { ID: id, keys: flags.bool("keys") };
    const { header, ID, TTL, grantedTTL, keys } = await (await session.connection)
      .call(rpcs.LeaseLeaseTimeToLive, request, NO_LIMIT)
      .catch(asNoConnection);
    const attached = keys.map((key) => Buffer.from(key, "latin1"));
    const isExpired = grantedTTL === 0 && TTL === -1;
    const keysText = request.keys ? `, attached keys([${attached.join(" ")}])` : "";
    const state = isExpired ? "already expired" : `granted with TTL(${grantedTTL}s), remaining(${TTL}s)${keysText}`;
    const keyFields = attached.map((key) => `"Key" : ${quoted(key)}`);
    show(printer, header, {
      simple: [`lease ${leaseText(ID)} ${state}`],
      fields: [`"ID" : ${ID}`, `"TTL" : ${TTL}`, `"GrantedTTL" : ${grantedTTL}`, ...keyFields],
      json: { id: ID, ttl: TTL, "granted-ttl": grantedTTL, keys: attached.length > 0 ? attached : null },
    });
  }),
};

export const list: Command = {
  about: "list all leases",
  examples: [""],
  run: onCluster(async ({ session, printer }) => {
    const { header, leases } = await (await session.connection)
      .call(rpcs.LeaseLeaseLeases, {}, NO_LIMIT)
      .catch(asNoConnection);
    show(printer, header, {
      simple: [`found ${leases.length} leases`, ...leases.map(({ ID }) => leaseText(ID))],
      fields: leases.map(({ ID }) => `"ID" : ${ID}`),
      json: { leases: leases.map(({ ID }) => ({ id: ID })) },
    });
  }),
};

export const keepAlive: Command = {
  args: "LEASE",
  about: "renew a lease until it is revoked or expires",
  notes: ["It fails when the lease has ended. Under the name etcdctl, it exits with 0."],
  flags: [flag("once", "renew it once")],
  examples: ["694d9b7a3c51e204"],
  run: onCluster(async ({ program, args, flags, session, printer }) => {
    const timeoutMs = flags.bool("once") ? session.timeoutMs : NO_LIMIT.timeoutMs;
    const id = await idIn(args, session, "lease keep-alive command needs lease ID as argument", timeoutMs).catch(
      asNoConnection,
    );
    const showRenewal = ({ header, ID, TTL }: LeaseKeepAliveResponse): void =>
      show(printer, header, {
        simple: [`lease ${leaseText(ID)} keepalived with TTL(${TTL})`],
        fields: [`"ID" : ${ID}`, `"TTL" : ${TTL}`],
        json: { ID, TTL },
      });
    const connection = await session.connection;
    if (flags.bool("once")) {
      const response = await renewed(connection, id, Date.now() + session.timeoutMs);
      if (response.TTL <= 0) throw new CommandFailure(Exit.noConnection, "etcdserver: requested lease not found");
      return showRenewal(response);
    }
    for (;;) {
      const response = await renewed(connection, id);
      if (response.TTL <= 0) break;
      showRenewal(response);
      await setTimeout((response.TTL * 1_000) / 3);
    }
    if (program === "quorate") throw new CommandFailure(Exit.failed, `lease ${leaseText(id)} expired or revoked`);
    if (printer.format === "simple") printer.lines([`lease ${leaseText(id)} expired or revoked.`]);
  }),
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
  throw error instanceof CommandFailure ? error : new CommandFailure(Exit.noConnection, requestMessage(error));
}

function idIn(args: readonly string[], session: Session, usage: string, timeoutMs?: number): Promise<bigint> {
  const refusal = (why: string) => badArguments(`bad lease ID arg (${why}), expecting ID in Hex`);
  return leaseIdOf(onlyArgument(args, usage), session, refusal, timeoutMs);
}
