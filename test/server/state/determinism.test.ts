import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { ENTRY_NORMAL, type Entry } from "../../../raft/types.ts";
import { decodeCommand } from "../../../src/server/state/entry.ts";
import type { Applied, StateMachine } from "../../../src/server/state/machine.ts";
import { UnknownCommandError } from "../../../src/server/state/unknown-command.ts";
import { createMemoryBackend, type MemoryBackend } from "../../support/memory-backend.ts";
import { createRandom } from "../../support/random.ts";
import { drawEntry, mutate } from "./commands.ts";
import { dump, openMachine, Session } from "./harness.ts";

interface Member {
  backend: MemoryBackend;
  machine: StateMachine;
}

async function member(backend = createMemoryBackend()): Promise<Member> {
  return { backend, machine: await openMachine(backend) };
}

/** The state that other parts of a member can read. */
function visible(machine: StateMachine): unknown {
  return {
    revision: machine.mvcc.currentRevision,
    compacted: machine.mvcc.compactRevision,
    keys: machine.mvcc.keyCount,
    leases: machine.leases.ids().map((id) => {
      const lease = machine.leases.get(id);
      return [id, lease?.ttlSeconds, [...(lease?.keys ?? [])].sort()];
    }),
    members: machine.cluster.members(),
    version: machine.cluster.version,
    downgrade: machine.cluster.downgrade,
    alarms: machine.alarms.list(0),
    confState: machine.confState,
    applied: [machine.appliedIndex, machine.appliedTerm],
  };
}

/** Applies the entry, or an empty one in its place when the command is unknown. Returns the entry that was applied. */
function applyOrReplace(machine: StateMachine, entry: Entry): { readonly entry: Entry; readonly outcome: Applied } {
  try {
    return { entry, outcome: machine.apply(entry, () => true) };
  } catch (error) {
    if (!(error instanceof UnknownCommandError)) throw error;
    const empty = { ...entry, type: ENTRY_NORMAL, data: Buffer.alloc(0) };
    return { entry: empty, outcome: machine.apply(empty, () => true) };
  }
}

/** Returns the outcome with all events, as if the entry had been applied at once. */
function applyInSlices(machine: StateMachine, entry: Entry, sliceWork: number): Applied {
  const before = visible(machine);
  for (const events = []; ; ) {
    const outcome = machine.apply(entry, () => true, sliceWork);
    events.push(...outcome.events);
    if (outcome.result !== undefined) return { ...outcome, events, earlierEvents: 0 };
    expect(visible(machine)).toEqual(before);
    machine.mvcc.compactSlice(1);
  }
}

function isRange({ data, type }: Entry): boolean {
  const command = type === ENTRY_NORMAL ? decodeCommand(data) : undefined;
  return command?.kind === "command" && command.request.range !== undefined;
}

const ENTRIES = 250;

describe("the same entries make the same state", () => {
  test.each(Array.from({ length: 25 }, (_, seed) => seed))("seed %i", async (seed) => {
    const random = createRandom(seed);
    const log: Entry[] = [];
    const steady = await member();
    const unwanted = await member();
    let restarted = await member();
    const outcomes: Applied[] = [];

    for (let index = 1; index <= ENTRIES; index++) {
      const drawn = drawEntry(random, index, steady.machine.mvcc.currentRevision);
      const { entry, outcome } = applyOrReplace(steady.machine, drawn);
      if (entry !== drawn) expect(() => unwanted.machine.apply(drawn, () => false)).toThrow(UnknownCommandError);
      log.push(entry);
      outcomes.push(outcome);

      // If no client waits, apply builds no response and skips a range. Everything else is the same.
      const { result: quietResult, ...quiet } = unwanted.machine.apply(entry, () => false);
      const { result, ...rest } = outcome;
      assert.deepEqual(quiet, rest);
      if (!isRange(entry)) assert.deepEqual(quietResult, result.kind === "error" ? result : { kind: "none" });

      // The restarted member applies late, so that flushes fall anywhere between the others' entries.
      if (random.chance(0.9)) continue;
      for (const late of log.slice(restarted.machine.appliedIndex)) {
        assert.deepEqual(applyInSlices(restarted.machine, late, 1 + (seed % 3) * 40), outcomes[late.index - 1]);
        if (random.chance(0.05)) await restarted.backend.flush();
        if (random.chance(0.1)) restarted.machine.mvcc.compactSlice(1 + random.below(3));
      }
      if (random.chance(0.5)) await restarted.backend.flush();
      // A crash keeps what was flushed: some earlier entry's whole state, from which the log goes on.
      if (random.chance(0.5)) restarted = await member(restarted.backend.crash());
    }
    for (const late of log.slice(restarted.machine.appliedIndex)) restarted.machine.apply(late, () => true);

    for (const { machine } of [steady, unwanted, restarted]) while (!machine.mvcc.compactSlice(2));
    expect(visible(unwanted.machine)).toEqual(visible(steady.machine));
    expect(visible(restarted.machine)).toEqual(visible(steady.machine));
    const content = await dump(steady.backend);
    expect(await dump(unwanted.backend)).toEqual(content);
    expect(await dump(restarted.backend)).toEqual(content);
    const reopened = await openMachine(steady.backend);
    expect(visible(reopened)).toEqual(visible(steady.machine));
  });
});

describe("apply accepts any entry, or says that it does not know it", () => {
  test("random bytes, as either kind of entry", async () => {
    const session = await Session.open();
    const random = createRandom(1);
    for (let i = 0; i < 20_000; i++) {
      const data = Buffer.from(Array.from({ length: random.below(24) }, () => random.below(256)));
      applyOrReplace(session.machine, session.entry(data, random.pick([0, 0, 1, 2] as const)));
    }
    expect(session.machine.appliedIndex).toBe(20_000);
  });

  test("valid entries with a few bytes changed or cut off, and the state stays sound", async () => {
    const session = await Session.open();
    const random = createRandom(2);
    for (let index = 1; index <= 10_000; index++) {
      const entry = drawEntry(random, index, session.revision);
      const data = Buffer.from(entry.data);
      if (random.chance(0.7)) mutate(random, data);
      const cut = random.chance(0.2) ? random.below(data.length + 1) : data.length;
      applyOrReplace(session.machine, { ...entry, data: data.subarray(0, cut) });
    }
    const before = visible(session.machine);
    await session.reopen();
    expect(visible(session.machine)).toEqual(before);
  });
});
