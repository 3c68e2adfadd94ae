import { afterEach, beforeEach, expect, test } from "vitest";
import { AuthUserAddRequest, PutRequest } from "../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../src/api/call-limits.ts";
import { parseConfig } from "../../src/config/config.ts";
import { bootstrap } from "../../src/datadir/bootstrap.ts";
import { type Member, startMember } from "../../src/member/member.ts";
import type { PeerTransport } from "../../src/peer/transport.ts";
import { Observer } from "../../src/platform/observer.ts";
import { ForwardedProposals } from "../../src/replica/forwarded-proposals.ts";
import type { Command } from "../../src/state/command.ts";
import { encodeCommand } from "../../src/state/entry.ts";
import type { StateMachine } from "../../src/state/machine.ts";
import { UnknownCommandError } from "../../src/state/unknown-command.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { CLUSTER_VERSION, CONSISTENT_INDEX, decodeUint64 } from "../../storage/schema.ts";
import { FakeEnv } from "../platform/fake-env.ts";
import { createMemoryBackend, type MemoryBackend } from "../storage/memory-backend.ts";
import { fakePasswords } from "./auth/fake-passwords.ts";

const silent = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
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

async function boot() {
  const parsed = parseConfig(["--name=alone", "--data-dir=/alone"], {}, () => "");
  if (parsed.kind !== "run") throw new Error(`parsed as ${parsed.kind}`);
  const nobody = () => Promise.reject(new Error("there is nobody else"));
  const deps = { env, disk, log: silent, openBackend: async () => backend, askPeer: nobody };
  const booted = await bootstrap(parsed.config, { ...deps, resolveHost: async (host: string) => host });
  return { config: parsed.config, booted };
}

/**
 * Starts the only member of a cluster from its disk. `version` can change the state machine, as another version would.
 */
async function start(version = (machine: StateMachine): StateMachine => machine): Promise<Member> {
  const { config, booted } = await boot();
  const nobody = () => Promise.reject(new Error("there is nobody else"));
  const transport: PeerTransport = {
    send: () => undefined,
    sendSnapshot: nobody,
    setPeers: () => undefined,
    activeSince: () => undefined,
    roundTripMs: () => undefined,
    traffic: () => undefined,
    request: nobody,
    close: async () => undefined,
  };
  const deps = {
    env,
    log: silent,
    disk,
    passwords: fakePasswords,
    observer: new Observer(),
    openBackend: nobody,
    createTransport: async () => transport,
  };
  member = await startMember(
    config,
    { ...booted, machine: version(booted.machine) },
    {
      ...deps,
      onFatal: (error) => faults.push(error),
      onRemoved: () => faults.push("removed"),
      onReplaced: () => faults.push("replaced"),
    },
  );
  await env.advance(10_000);
  return member;
}

async function stop(): Promise<void> {
  const stopping = member?.stop();
  member = undefined;
  await env.advance(1_000);
  await stopping;
}

/** A version that does not know how to add users. */
function older(machine: StateMachine): StateMachine {
  return new Proxy(machine, {
    get: (target, name) => {
      if (name === "apply") {
        return (...[entry, wanted]: Parameters<StateMachine["apply"]>) => {
          if (Buffer.from(entry.data).includes("ann"))
            throw new UnknownCommandError("the command AuthUserAdd", entry.index);
          return target.apply(entry, wanted);
        };
      }
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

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
  await expect(boot()).rejects.toThrow("start this member with a newer version of Quorate");
});

test("a leader drops unknown commands that another member forwards, and keeps the rest of the message", () => {
  const warnings: string[] = [];
  const forwarded = new ForwardedProposals(env, { ...silent, warn: (_: object, text: string) => warnings.push(text) });
  const entry = (data: Uint8Array) => ({ type: 0 as const, data });
  const known = entry(encodeCommand({ put: PutRequest.create({ key: "a" }) }, 1n, 1_000) as Buffer);
  // Field 1400, which no version has.
  const unknown = entry(Buffer.from([0xc2, 0x57, 0x00]));
  const message = { type: "MsgProp", from: 2n, to: 1n, term: 0 } as const;
  const all = { ...message, entries: [known, known] };
  expect(forwarded.withoutUnknown(all)).toBe(all);
  expect(warnings).toEqual([]);
  expect(forwarded.withoutUnknown({ ...message, entries: [known, unknown] })).toEqual({ ...message, entries: [known] });
  expect(forwarded.withoutUnknown({ ...message, entries: [unknown] })).toBeUndefined();
  expect(warnings).toHaveLength(1);
});
