/**
 * Sends many requests at once, so that faults also meet long batches of entries and of reads. It uses the quick
 * client, because grpc-js would need more processor time than the members.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { decode, encode } from "../../../proto/codec.ts";
import { type Call, calls } from "../../simulator/calls.ts";
import { Connection, OK } from "../../support/quick-client/connection.ts";
import { now } from "../events.ts";
import { KEYS } from "../history.ts";
import type { Client } from "./client.ts";
import type { Result } from "./link.ts";

const CONNECT_MS = 1_000;
const TIMEOUT_MS = 3_000;
const PAUSES_MS = { shortest: 300, longest: 2_000 };
const SIZES = [50, 500] as const;
const KEY_COUNT = 20;

/** A slow member gets longer pauses, so that the other clients still get their responses in time. */
export async function sendVolleys(client: Client): Promise<void> {
  while (!client.site.isStopping) {
    const from = now();
    await volley(client);
    await sleep(Math.min(PAUSES_MS.shortest + 2 * (now() - from), PAUSES_MS.longest));
  }
}

async function volley(client: Client): Promise<void> {
  const { link, random } = client;
  const headers = await client.prepare(link);
  const connection = headers && (await connect(link.url, headers["token"]));
  if (connection === undefined) return;
  const timer = setTimeout(() => connection.close(), TIMEOUT_MS);
  const send = async (call: Call): Promise<void> => {
    const from = now();
    const result = await resultOf(connection, call);
    client.conclude(call, { link, from, until: now(), result });
  };
  await Promise.all(Array.from({ length: Math.round(random.logReal(...SIZES)) }, () => send(draw(client))));
  clearTimeout(timer);
  connection.close();
}

/** Undefined if the member cannot be reached in time. */
function connect({ hostname, port }: URL, token: string | undefined): Promise<Connection | undefined> {
  return new Promise((resolve) => {
    let isLate = false;
    setTimeout(() => {
      isLate = true;
      resolve(undefined);
    }, CONNECT_MS);
    Connection.open(hostname, Number(port), token).then(
      (connection) => (isLate ? connection.close() : resolve(connection)),
      () => resolve(undefined),
    );
  });
}

function draw(client: Client): Call {
  const { random } = client;
  const key = `${KEYS.volleys}${random.below(KEY_COUNT)}`;
  if (random.chance(0.4)) return calls.put({ ...client.putOf(key), prevKv: random.chance(0.5) });
  return calls.range({ key, serializable: random.chance(0.2) });
}

function resultOf(connection: Connection, { rpc, message }: Call): Promise<Result<unknown>> {
  return new Promise((resolve) => {
    let body = Buffer.alloc(0);
    connection.unary(rpc.path, encode(rpc.request, message), {
      message(bytes, start, end) {
        body = Buffer.from(bytes.subarray(start, end));
      },
      ended(code, detail) {
        if (code === OK) resolve({ response: decode(rpc.response, body) });
        else if (/^\d+$/.test(code)) resolve({ code: Number(code), message: decodeURIComponent(detail) });
        else resolve({ code: status.UNAVAILABLE, message: code });
      },
    });
  });
}
