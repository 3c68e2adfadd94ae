/** What the accounting of clients adds to a call, as a share of the 12 µs that a small call takes in a member. */
import { PutRequest } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Rpc } from "../../src/api/rpc.ts";
import type { Server } from "../../src/server/member/server.ts";
import { Accounting, type UnaryCall } from "../../src/server/services/usage/accounting.ts";
import { FakeEnv } from "../../test/support/fake-env.ts";
import { median } from "../judge.ts";
import type { Figures } from "./figure.ts";

const CALL_MICROSECONDS = 12;
/** Those of five seconds in a busy member. */
const CALLS = 300_000;
/** A member counts calls that it has just served, so they are in the processor's cache. */
const BATCH = 1_000;
const ROUNDS = 9;

export async function* accounting(): Figures {
  const cases = [
    ["50 connections", 50, 1, false],
    ["50 connections with users", 50, 1, true],
    ["1,000 connections and prefixes", 1_000, 1_000, false],
    ["10,000 connections, a prefix for each call", 10_000, CALLS, false],
  ] as const;
  for (const [name, connections, prefixes, hasUsers] of cases) {
    const rounds = Array.from({ length: ROUNDS }, () => microsecondsPerCall(connections, prefixes, hasUsers));
    yield { name, value: (100 * (median(rounds) ?? Number.NaN)) / CALL_MICROSECONDS, limit: 2, unit: "%" };
  }
}

function microsecondsPerCall(connections: number, prefixes: number, hasUsers: boolean): number {
  const server = { access: { nameOf: () => (hasUsers ? "ann" : "") }, state: { auth: { isEnabled: hasUsers } } };
  const { signal } = new AbortController();
  const counter = new Accounting(server as unknown as Server, new FakeEnv(), signal);
  const peers = Array.from({ length: connections }, (_, at) => `127.0.0.1:${20_000 + at}`);
  const headers = new Map([["token", "abcdefghijklmnop.12"]]);
  const metadata = (name: string) => headers.get(name);
  const callOf = (number: number): UnaryCall => {
    const peer = peers[number % connections] as string;
    return {
      startedAt: 0,
      position: 0,
      rpc: rpcs.KVPut as Rpc<unknown, unknown>,
      request: PutRequest.create({ key: Buffer.from(`/bench/${number % prefixes}/${number}`).toString("latin1") }),
      context: {
        peer,
        metadata,
        signal,
        aborted: false,
        deadline: undefined,
        receivedBytes: 280,
        sentBytes: 28,
        delayMs: 0.5,
      },
    };
  };
  let microseconds = 0;
  for (let first = 0; first < CALLS; first += BATCH) {
    const calls = Array.from({ length: BATCH }, (_, at) => callOf(first + at));
    const before = process.cpuUsage();
    for (const call of calls) counter.began(call);
    for (const call of calls) counter.ended(call, 1.5);
    const { user, system } = process.cpuUsage(before);
    microseconds += user + system;
  }
  return microseconds / CALLS;
}
