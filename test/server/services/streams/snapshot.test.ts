import { beforeEach, describe, expect, test } from "vitest";
import type { SnapshotRequest, SnapshotResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { type CallLimits, withLimits } from "../../../../src/api/call-limits.ts";
import { errors } from "../../../../src/api/errors.ts";
import { maintenanceService } from "../../../../src/server/services/maintenance.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { FakeCall, serviceOptions } from "../stream-harness.ts";

const PACE = { bytes: 5, waitMs: 1_000 };

let env: FakeEnv;
let stopping: AbortController;
let openError: Error | undefined;
let pieces: number;
let given: number;
let open: number;
let leader: bigint;
let caughtUp: Promise<void>;

beforeEach(() => {
  env = new FakeEnv();
  stopping = new AbortController();
  openError = undefined;
  pieces = 3;
  given = 0;
  open = 0;
  leader = 1n;
  caughtUp = Promise.resolve();
});

function call(stall?: object): FakeCall<SnapshotRequest, SnapshotResponse> {
  const server = {
    state: {},
    readiness: { stall },
    status: () => ({ leader }),
    readBarrier: (limits: CallLimits) => withLimits(env, caughtUp, limits),
    versions: () => ({ storage: "3.6.0" }),
    openDatabase: async () => {
      if (openError !== undefined) throw openError;
      open++;
      return {
        next: async () => {
          if (given === pieces) return undefined;
          given++;
          return { bytes: Buffer.of(given), remainingBytes: pieces - given };
        },
        close: async () => {
          open--;
        },
      };
    },
  };
  const options = serviceOptions({ env, stopping: stopping.signal, slowestClient: PACE, electionMs: 1_000 });
  return new FakeCall(maintenanceService(server as never, options), rpcs.MaintenanceSnapshot.path);
}

describe("N-7: Snapshot", () => {
  test("H-4: pieces without a header, with the remaining bytes and the storage version, then the end of the stream", async () => {
    const one = call();
    one.send({});
    one.halfClose();
    await env.settle();
    expect(one.received.map((message) => ({ ...message, blob: [...message.blob] }))).toEqual([
      { header: undefined, remainingBytes: 2, blob: [1], version: "3.6.0" },
      { header: undefined, remainingBytes: 1, blob: [2], version: "3.6.0" },
      { header: undefined, remainingBytes: 0, blob: [3], version: "3.6.0" },
    ]);
    expect([one.ended, open]).toEqual(["ok", 0]);
  });

  test.each([
    ["has caught up", 1n, 700, 700],
    ["has tried to catch up for two election timeouts", 1n, 60_000, 2_000],
    ["is asked, if it knows no leader", 0n, 60_000, 0],
  ])("begins when the member %s", async (_, known, catchUpMs, beginsAfterMs) => {
    leader = known;
    caughtUp = new Promise((resolve) => env.setTimer(resolve, catchUpMs));
    const one = call();
    one.send({});
    if (beginsAfterMs > 0) await env.advance(beginsAfterMs - 1);
    expect([open, given]).toEqual([0, 0]);
    await env.advance(2);
    expect([one.ended, given]).toEqual(["ok", pieces]);
  });

  test("does not wait at a member that knows that it cannot serve", async () => {
    caughtUp = new Promise(() => undefined);
    const one = call({ cause: "behind" });
    one.send({});
    await env.settle();
    expect(one.ended).toBe("ok");
  });

  /** Reads one piece after each pause, and returns how the call ended. */
  const readSlowly = async (pauseMs: number): Promise<unknown> => {
    const one = call();
    one.room = 0;
    const readOne = async (): Promise<void> => {
      one.writable = false;
      one.room = 1;
      one.writable = true;
      await env.settle();
    };
    one.send({});
    for (let turn = 0; turn < pieces && one.ended === undefined; turn++) {
      await env.advance(pauseMs);
      expect(given).toBeLessThanOrEqual(turn + 1);
      await readOne();
    }
    await readOne();
    expect(open).toBe(0);
    return one.ended;
  };

  test("sends only as fast as the client reads, and waits for it while it reads fast enough", async () => {
    pieces = 20;
    expect(await readSlowly(PACE.waitMs / PACE.bytes - 1)).toBe("ok");
    expect(given).toBe(20);
  });

  test("fails if the client reads nothing, or always too little", async () => {
    const one = call();
    one.writable = false;
    one.send({});
    await env.advance(PACE.waitMs + 1);
    expect([one.ended, given, open]).toEqual([errors.deadlineExceeded, 0, 0]);
    pieces = 20;
    expect(await readSlowly(PACE.waitMs / PACE.bytes + 2)).toBe(errors.deadlineExceeded);
    expect(given).toBeLessThan(PACE.bytes + 1);
  });

  test("a client that goes before or during a wait leaves nothing open", async () => {
    const one = call();
    one.writable = false;
    one.send({});
    one.cancel();
    await env.settle();
    const other = call();
    other.writable = false;
    other.send({});
    await env.settle();
    expect(open).toBe(1);
    other.cancel();
    await env.settle();
    expect(open).toBe(0);
  });

  test("G-14: a member that stops, a member with too many open databases, and a second request", async () => {
    const one = call();
    one.writable = false;
    one.send({});
    one.send({});
    await env.settle();
    expect(open).toBe(1);
    stopping.abort();
    await env.settle();
    expect([one.ended, open]).toEqual([errors.stopped, 0]);
    stopping = new AbortController();
    openError = errors.tooManyRequests;
    const other = call();
    other.send({});
    await env.settle();
    expect(other.ended).toBe(errors.tooManyRequests);
  });
});
