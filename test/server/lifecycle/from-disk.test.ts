import { expect, test } from "vitest";
import { CurrentState } from "../../../src/platform/member-state.ts";
import { release } from "../../../src/server/datadir/start/member-data.ts";
import type { Obstacle } from "../../../src/server/datadir/start/obstacles.ts";
import type { DiskSituation } from "../../../src/server/lifecycle/decisions/actions.ts";
import { decideFromDisk } from "../../../src/server/lifecycle/decisions/from-disk.ts";
import { assertInvariants } from "../../../src/server/lifecycle/decisions/invariants.ts";
import { inspect } from "../../../src/server/lifecycle/inspect.ts";
import { configWith, Machine } from "../datadir/machine.ts";
import { disksOf, settingsOf } from "./situations.ts";

const settings = settingsOf(1);
const { intact } = disksOf(1);
const USUAL: DiskSituation = { config: settings.join, finding: intact, mayHeal: true };

function actionWith(changes: Partial<DiskSituation>): string | undefined {
  const situation = { ...USUAL, ...changes };
  const action = decideFromDisk(situation);
  if (action !== undefined) assertInvariants(action, situation);
  return action?.kind;
}

test.for<[Obstacle, string]>([
  [{ kind: "damage", error: new Error("wrong checksum") }, "salvage"],
  [{ kind: "halfHealed" }, "salvage"],
  [{ kind: "onlyPlaceholder" }, "salvage"],
  [{ kind: "lostLog", appliedIndex: 7 }, "salvage"],
  [{ kind: "lostCopiedStore" }, "salvage"],
  [{ kind: "stagedWithoutLog", mayBeRestore: true }, "refuse"],
  [{ kind: "etcdData", reason: "" }, "refuse"],
  [{ kind: "foreignLog", reason: "" }, "refuse"],
  [{ kind: "otherVersion", reason: "" }, "refuse"],
])("%j leads to %s, and is refused without --heal", ([obstacle, kind]) => {
  const finding = { kind: "blocked", obstacle } as const;
  expect([actionWith({ finding }), actionWith({ finding, mayHeal: false })]).toEqual([kind, "refuse"]);
});

test.for<[string, Partial<DiskSituation>]>([
  ["the flag", { hasNewForceFlag: true }],
  ["the command", { forceOrder: {} }],
  ["a torn attempt", { finding: { ...intact, tornForceAt: 7 } }],
  ["an unfinished raise", { finding: { ...intact, isRaisePending: true } }],
])("%s forces the cluster once", ([, changes]) => {
  expect([actionWith(changes), actionWith({ ...changes, hasTriedForce: true })]).toEqual(["force", undefined]);
});

test("the command does not force a store that is known to be corrupt", () => {
  expect(actionWith({ forceOrder: {}, finding: { ...intact, isNamedCorrupt: true } })).toBe("salvage");
});

test("data that has yielded stays out of service, and asks its peers again only if it has never served", () => {
  const yielded = (isUnborn: boolean) => actionWith({ finding: { ...intact, isSuperseded: true, isUnborn } });
  expect([yielded(false), yielded(true)]).toEqual(["retire", undefined]);
});

test("an inspection changes no file, even with flags that ask for a change", async () => {
  const machine = new Machine();
  const { disk } = machine;
  await release(await machine.start());
  await disk.removeTree("/a/member/snap");
  const files = () => disk.paths().map((path) => [path, disk.peek(path).toString("hex")]);
  const before = files();
  expect(await inspect(disk, configWith("--force-new-cluster", "--adopt-etcd"))).toEqual({
    kind: "unopened",
    isMarked: false,
  });
  expect(files()).toEqual(before);
});

test("a restore over intact data, and the return of a withdrawn member, fail an assertion", () => {
  expect(() => assertInvariants({ kind: "restore" }, USUAL)).toThrow("does not fit the finding intact");
  const state = new CurrentState();
  state.enter("starting");
  state.enter("withdrawn");
  expect(() => state.enter("serving")).toThrow("cannot go from the state withdrawn to serving");
});
