import { afterEach, beforeEach, expect, test } from "vitest";
import { AuthUserAddRequest, PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { QuietLog } from "../../../src/platform/logging/quiet-log.ts";
import type { Member } from "../../../src/server/member/member.ts";
import { withoutUnknownCommands } from "../../../src/server/replication/forwarded-proposals.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { encodeCommand } from "../../../src/server/state/entry.ts";
import { UnknownCommandError } from "../../../src/server/state/unknown-command.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { CLUSTER_VERSION, CONSISTENT_INDEX, decodeUint64 } from "../../../storage/schema.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { createMemoryBackend, type MemoryBackend } from "../../support/memory-backend.ts";
import { silent } from "../../support/silent-logger.ts";
import { configOf, overriding, startAlone } from "./lone-member.ts";

const addUser: Command = { authUserAdd: AuthUserAddRequest.create({ name: "ann" }) };

let env: FakeEnv;
let disk: MemoryDisk;
let backend: MemoryBackend;
let faults: unknown[];
let member: Member | undefined;

beforeEach(() => {
  env = new FakeEnv();
  disk = new MemoryDisk();
  backend = createMemoryBackend();
  faults = [];
});

afterEach(stop);

async function start(version?: typeof older): Promise<Member> {
  const host = { env, disk, openBackend: async () => backend };
  member = await startAlone(configOf("--name=alone", "--data-dir=/alone"), host, faults, version);
  await env.advance(10_000);
  return member;
}

async function stop(): Promise<void> {
  await Promise.all([member?.stop(), env.advance(1_000)]);
  member = undefined;
}

/** A version that does not know how to add users. */
const older = overriding((machine) => ({
  apply(entry, wanted) {
    if (Buffer.from(entry.data).includes("ann")) throw new UnknownCommandError("the command AuthUserAdd", entry.index);
    return machine.apply(entry, wanted);
  },
}));

async function put(server: Member["server"], key: string): Promise<void> {
  const done = server.propose({ put: PutRequest.create({ key }) }, PATIENT);
  await env.advance(100);
  await done;
}

test("a member stops before an unknown command, also after a restart, and continues with a version that knows it", async () => {
  const { server } = await start(older);
  await put(server, "before");
  const index = server.status().raftAppliedIndex;
  const asked = server.propose(addUser, PATIENT).catch(() => undefined);
  await env.advance(5_000);
  const error = expect.objectContaining({
    message: expect.stringMatching(`^entry ${index + 1} of the log holds the command AuthUserAdd`),
  });
  expect(faults).toEqual([error]);
  await stop();
  await asked;

  for (let life = 2; life < 4; life++) {
    backend = backend.crash();
    const stored = backend.get("meta", CONSISTENT_INDEX);
    expect(stored === undefined ? 0 : decodeUint64(stored)).toBeLessThanOrEqual(index);
    await start(older);
    expect(faults).toEqual(Array.from({ length: life }, () => error));
    await stop();
  }

  backend = backend.crash();
  faults = [];
  const { server: upgraded, ready } = await start();
  await ready;
  await put(upgraded, "after");
  const { mvcc } = upgraded.state;
  expect(["before", "after"].map((key) => mvcc.get(key, mvcc.currentRevision)?.mod.main)).toEqual([2, 3]);
  expect(upgraded.state.auth.user("ann")).toBeDefined();
  expect(faults).toEqual([]);
});

test("a member does not start with data of a newer cluster version", async () => {
  backend.put("cluster", CLUSTER_VERSION, Buffer.from("3.8.0"));
  await expect(start()).rejects.toThrow("start this member with a newer version of Quorate");
});

test("a leader drops unknown commands that another member forwards, and keeps the rest of the message", () => {
  const warnings: string[] = [];
  const log = new QuietLog(env, { ...silent, warn: (_: object, text: string) => warnings.push(text) });
  const entry = (data: Uint8Array) => ({ type: 0 as const, data });
  const known = entry(encodeCommand({ put: PutRequest.create({ key: "a" }) }, 1n, 1_000) as Buffer);
  // Field 1400, which no version has.
  const unknown = entry(Buffer.from([0xc2, 0x57, 0x00]));
  const message = { type: "MsgProp", from: 2n, to: 1n, term: 0 } as const;
  const all = { ...message, entries: [known, known] };
  expect(withoutUnknownCommands(all, log)).toBe(all);
  expect(warnings).toEqual([]);
  expect(withoutUnknownCommands({ ...message, entries: [known, unknown] }, log)).toEqual({
    ...message,
    entries: [known],
  });
  expect(withoutUnknownCommands({ ...message, entries: [unknown] }, log)).toBeUndefined();
  expect(warnings).toHaveLength(1);
});
