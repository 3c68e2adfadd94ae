import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Config } from "../../../src/config/config.ts";
import type { Host, Life, LifeEvents } from "../../../src/member/lifecycle/incarnation.ts";
import { MemberRunner } from "../../../src/member/lifecycle/runner.ts";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { collectGarbage } from "../../support/garbage.ts";
import { silent } from "../../support/silent-logger.ts";

const opening = vi.hoisted(() => ({ open: undefined as unknown as (events: LifeEvents) => Promise<Life> }));
vi.mock("../../../src/member/lifecycle/incarnation.ts", () => ({
  openLife: (_config: Config, _host: Host, events: LifeEvents) => opening.open(events),
}));

let runner: MemberRunner;
/** Ends the first life: the member has received a snapshot. */
let replace: () => void;
/** The next life has read its data. */
let opened: (life: Life) => void;
let isOpening: boolean;
let steps: string[];
let first: WeakRef<object>;

const lifeOf = (name: string): Life => ({
  member: { keys: new Array(1_000_000).fill(0), handOver: async () => undefined } as never,
  serve: async () => undefined,
  end: async () => void steps.push(`${name} ended`),
});

beforeEach(async () => {
  steps = [];
  isOpening = false;
  opening.open = async ({ onReplaced }) => {
    replace = onReplaced;
    const life = lifeOf("first");
    first = new WeakRef(life.member);
    return life;
  };
  const host = { env: createNodeEnv(), log: silent } as unknown as Host;
  runner = new MemberRunner({} as Config, host, { onFatal: vi.fn(), onRemoved: vi.fn() });
  await runner.start();
  opening.open = () => {
    isOpening = true;
    return new Promise((resolve) => {
      opened = resolve;
    });
  };
  replace();
  await vi.waitFor(() => expect(isOpening).toBe(true), 60_000);
});
afterEach(() => runner.stop());

test("the state of a life leaves the memory before the next one has read its data", async () => {
  await collectGarbage();
  expect(first.deref()).toBeUndefined();
  opened(lifeOf("second"));
});

test("after a stop, the life that is being opened ends before the member has settled", async () => {
  await runner.stop();
  expect(steps).toEqual(["first ended"]);
  const settled = runner.settled();
  opened(lifeOf("second"));
  await settled;
  expect(steps).toEqual(["first ended", "second ended"]);
});

test("a life that is replaced before it is open ends, and the next one begins", async () => {
  opening.open = async ({ onReplaced }) => {
    opening.open = async () => lifeOf("fourth");
    onReplaced();
    return lifeOf("third");
  };
  opened(lifeOf("second"));
  await runner.settled();
  replace();
  await vi.waitFor(() => expect(steps).toEqual(["first ended", "second ended", "third ended"]), 60_000);
  await runner.settled();
  expect(runner.member).toBeDefined();
});
