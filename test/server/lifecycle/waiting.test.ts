import { expect, test } from "vitest";
import type { Env } from "../../../src/platform/env.ts";
import { Waiting } from "../../../src/server/lifecycle/waiting.ts";
import { SnapshotRefusedError } from "../../../src/server/peer/transport.ts";
import { DISK_FULL } from "../../../src/server/replication/snapshots/snapshot-receiver.ts";
import { silent } from "../../support/silent-logger.ts";

test("a member with a full disk asks ever less often, names the disk, and goes on as soon as there is room", async () => {
  let now = 0;
  const setTimer = (callback: () => void, ms: number) => {
    now += ms;
    queueMicrotask(callback);
    return { cancel: () => undefined };
  };
  const lines: unknown[] = [];
  const deps = {
    env: { now: () => now, setTimer } as unknown as Env,
    log: { ...silent, warn: (fields: unknown) => void lines.push(fields) },
    state: { name: "healing" },
    freeBytes: async () => (now < 40_000 ? 1e6 : 1e9),
    config: { electionMs: 1_000 },
    stopSignal: new AbortController().signal,
    setState: () => undefined,
  };
  const waiting = new Waiting(deps as never);
  const attempts: number[] = [];
  while (attempts.length < 5) {
    await waiting.afterTransfer(new SnapshotRefusedError(DISK_FULL, "full"));
    attempts.push(now / 1_000);
  }
  expect(attempts).toEqual([2, 6, 14, 30, 40]);
  expect(lines[0]).toMatchObject({ advice: expect.stringContaining("the disk of this member is full") });
});
