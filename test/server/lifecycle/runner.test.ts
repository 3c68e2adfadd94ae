import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { type MemberData, release } from "../../../src/server/datadir/start/member-data.ts";
import type { Host } from "../../../src/server/lifecycle/host.ts";
import { MemberRunner } from "../../../src/server/lifecycle/runner.ts";
import type { MemberDeps } from "../../../src/server/member/member.ts";
import { collectGarbage } from "../../support/garbage.ts";
import { silent } from "../../support/silent-logger.ts";
import { configWith, Machine } from "../datadir/machine.ts";

let runner: MemberRunner;
let machine: Machine;
let steps: string[];
let first: WeakRef<object> | undefined;
/** The number of further incarnations that get a snapshot before their start has returned. */
let snapshots: number;
/** Lets the second incarnation open its store. */
let proceed: (() => void) | undefined;

vi.mock("../../../src/server/member/member.ts", () => ({
  async startMember(_config: unknown, data: MemberData, { onReplaced }: MemberDeps) {
    first ??= new WeakRef(data.machine);
    const isReplaced = snapshots-- > 0;
    if (isReplaced) onReplaced();
    return {
      server: { status: () => ({}), versions: () => ({}) },
      ready: isReplaced ? new Promise(() => undefined) : Promise.resolve(),
      awaitReconnections: async () => undefined,
      handOver: async () => undefined,
      stop: () => release(data),
    };
  },
}));

beforeEach(async () => {
  [steps, first, snapshots, proceed, machine] = [[], undefined, 1, undefined, new Machine()];
  const { deps } = machine;
  const host = {
    ...deps,
    log: { ...silent, info: ({ state }: { state?: string }) => state && steps.push(state) },
    observer: new Observer(),
    attachPorts: async () => ({ ready: () => undefined, close: async () => undefined }),
    async openBackend(path: string) {
      if (first && !proceed)
        await new Promise<void>((resolve) => {
          proceed = resolve;
        });
      return await deps.openBackend(path);
    },
  };
  const onFatal = (error?: unknown) => void steps.push(String(error));
  runner = new MemberRunner(configWith(), host as unknown as Host, { onFatal, onRemoved: onFatal });
  runner.start().then(() => steps.push("started"), onFatal);
  await vi.waitFor(() => expect(proceed).toBeDefined(), 60_000);
});
afterEach(() => runner.stop());

test("the state of an incarnation leaves the memory before the next one has read its data", async () => {
  await collectGarbage();
  expect(first?.deref()).toBeUndefined();
});

test("after a stop, the data that is being opened is released before the member has settled", async () => {
  await runner.stop();
  await expect(machine.start()).rejects.toThrow("EBUSY");
  proceed?.();
  await runner.settled();
  expect(steps).toEqual(["starting", "opening", "stopping", "started"]);
  await machine.start();
});

test("the start ends only when an incarnation serves", async () => {
  snapshots = 1;
  proceed?.();
  await vi.waitFor(() => expect(steps).toContain("started"), 60_000);
  expect(steps).toEqual(["starting", "opening", "starting", "opening", "starting", "serving", "started"]);
  expect(runner.member).toBeDefined();
});
