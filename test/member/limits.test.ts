import { afterEach, beforeEach, expect, test } from "vitest";
import { PutRequest } from "../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../src/api/call-limits.ts";
import { errors } from "../../src/api/errors.ts";
import { type Config, parseConfig } from "../../src/config/config.ts";
import { bootstrap } from "../../src/datadir/bootstrap.ts";
import { type Member, startMember } from "../../src/member/member.ts";
import type { PeerTransport } from "../../src/peer/transport.ts";
import { Observer } from "../../src/platform/observer.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { FakeEnv } from "../platform/fake-env.ts";
import { createMemoryBackend } from "../storage/memory-backend.ts";
import { fakePasswords } from "./auth/fake-passwords.ts";

const silent = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
const alone = (): Promise<never> => Promise.reject(new Error("the cluster has no other member"));
const transport: PeerTransport = {
  send: () => undefined,
  sendSnapshot: alone,
  setPeers: () => undefined,
  activeSince: () => undefined,
  roundTripMs: () => undefined,
  traffic: () => undefined,
  request: alone,
  close: async () => undefined,
};

let env: FakeEnv;
let members: Member[];

beforeEach(() => {
  env = new FakeEnv();
  members = [];
});

afterEach(async () => {
  const stopping = Promise.all(members.map((member) => member.stop()));
  await env.advance(1_000);
  await stopping;
});

async function start(change: (config: Config) => Config): Promise<Member> {
  const parsed = parseConfig(["--name=alone", "--data-dir=/alone"], {}, () => "");
  if (parsed.kind !== "run") throw new Error(`parsed as ${parsed.kind}`);
  const config = change(parsed.config);
  const common = {
    env,
    log: silent,
    disk: new MemoryDisk(),
    passwords: fakePasswords,
    observer: new Observer(),
    openBackend: async () => createMemoryBackend(),
  };
  const booted = await bootstrap(config, { ...common, askPeer: alone, resolveHost: async (host) => host });
  const fail = (error?: unknown): never => {
    throw error ?? new Error("the member ended");
  };
  const member = await startMember(config, booted, {
    ...common,
    createTransport: async () => transport,
    onFatal: fail,
    onRemoved: fail,
    onReplaced: fail,
  });
  members.push(member);
  await env.advance(10_000);
  await member.ready;
  return member;
}

/** Returns the error of each call, or undefined. All calls run at the same time. */
async function outcomes(calls: readonly Promise<unknown>[]): Promise<unknown[]> {
  const settled = Promise.allSettled(calls);
  await env.advance(1_000);
  return (await settled).map((call) => (call.status === "rejected" ? call.reason : undefined));
}

test("two members in one process have different limits", async () => {
  const usual = await start((config) => config);
  const small = await start((config) => ({
    ...config,
    limits: { ...config.limits, pendingProposals: 1, pendingReads: 2 },
  }));
  const put = { put: PutRequest.create({ key: "k" }) };
  const puts = ({ server }: Member) => outcomes([1, 2, 3].map(() => server.propose(put, PATIENT)));
  const reads = ({ server }: Member) => outcomes([1, 2, 3].map(() => server.readBarrier(PATIENT)));
  expect(await puts(small)).toEqual([undefined, errors.tooManyRequests, errors.tooManyRequests]);
  expect(await puts(usual)).toEqual([undefined, undefined, undefined]);
  expect(await reads(small)).toEqual([undefined, undefined, errors.tooManyRequests]);
  expect(await reads(usual)).toEqual([undefined, undefined, undefined]);
});
